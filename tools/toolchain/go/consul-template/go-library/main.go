// The example of docs/how-to/programs/go.md: register a service, and hold a lock.
package main

import (
	"log"
	"os"
	"time"

	"github.com/hashicorp/consul/api"
)

func main() {
	client, err := api.NewClient(api.DefaultConfig()) // reads the variables CONSUL_…
	if err != nil {
		log.Fatal(err)
	}
	go stayRegistered(client.Agent())
	for {
		if err := lead(client); err != nil {
			log.Print(err)
		}
		time.Sleep(time.Second)
	}
}

func stayRegistered(agent *api.Agent) {
	id := os.Getenv("HOSTNAME")
	check := &api.AgentServiceCheck{CheckID: id, TTL: "10s", DeregisterCriticalServiceAfter: "1m"}
	service := &api.AgentServiceRegistration{ID: id, Name: "go-app", Address: os.Getenv("POD_IP"), Port: 8080, Check: check}
	for ; ; time.Sleep(2 * time.Second) {
		if agent.UpdateTTL(id, "", api.HealthPassing) != nil { // this client does not know the service
			check.Status = api.HealthPassing
			log.Print("registering, error: ", agent.ServiceRegister(service))
		}
	}
}

func lead(client *api.Client) error {
	lock, err := client.LockOpts(&api.LockOptions{Key: "go-app/leader", SessionTTL: "60s", MonitorRetries: 15})
	if err != nil {
		return err
	}
	lost, err := lock.Lock(nil)
	if err != nil {
		return err
	}
	log.Print("leading")
	<-lost
	log.Print("lost the lock")
	return lock.Unlock()
}
