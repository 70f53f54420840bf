import { ConsulCluster } from "@pulumi/consul-cluster";

const consul = new ConsulCluster("consul", {
  environment: "development",
  storageClass: "standard",
  clientNamespaces: ["web"],
  serviceTokens: ["web"],
  accessTokens: { worker: { keys: { "worker/": "write" }, sessions: "write" } },
});

export const clientAddress = consul.clientAddress;
export const webToken = consul.serviceTokens.apply((tokens) => tokens.web); // a secret, as the output is
