"""The README's program creates a production cluster, on volumes that a dynamic provisioner creates."""

from pathlib import Path

from tests.support.consul import Consul, wait_for
from tests.support.policies import PACK


def volumes(consul):
    """Return the specification of each PersistentVolume, by its name."""
    return {volume["metadata"]["name"]: volume["spec"] for volume in consul.objects("persistentvolumes")}


def node(volume):
    """Return the name of the node on which a volume is."""
    (term,) = volume["nodeAffinity"]["required"]["nodeSelectorTerms"]
    (name,) = term["matchExpressions"][0]["values"]
    return name


def folder(cluster, volume):
    """Return the folder of a volume's files on this machine."""
    return cluster.files.machine(node(volume)) / Path(volume["local"]["path"]).relative_to("/")


def test_the_readmes_program_creates_a_production_cluster_under_the_policies(cluster, readme):
    assert "Policies:" in readme.up("--policy-pack", str(PACK))
    consul = Consul(cluster.kubeconfig, "consul", readme.outputs()["managementToken"])
    consul.wait_healthy()
    assert sorted(map(node, volumes(consul).values())) == consul.nodes()


def test_the_namespace_is_locked_and_its_data_remains_until_the_volumes_are_deleted(cluster, readme):
    consul = Consul(readme.kubeconfig, "consul")
    kept = volumes(consul)
    refusal = consul.kubectl("delete", "namespace", "consul", "--wait=false", check=False)
    assert "The production cluster consul is locked" in refusal
    consul.kubectl(*refusal.rpartition("kubectl ")[2].split())

    # The StorageClass deletes volumes with their claims.
    consul.kubectl("delete", "namespace", "consul", timeout=300)
    assert volumes(consul) == kept
    assert [(folder(cluster, volume) / "raft").is_dir() for volume in kept.values()] == [True] * 3

    # Step 4 of docs/how-to/operations/teardown.md.
    consul.kubectl("patch", "pv", *kept, "--patch", '{"spec": {"persistentVolumeReclaimPolicy": "Delete"}}')
    wait_for("deleted volumes", lambda: not volumes(consul), 120)
    assert not [volume for volume in kept.values() if folder(cluster, volume).exists()]
