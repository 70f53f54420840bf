"""The random secrets of a cluster: CA keys, gossip keys, seeds of the ACL tokens.

The gossip keys and the seeds come from RandomPassword, whose resource ID is `none`. The ID of RandomBytes, RandomId
and RandomUuid is the value itself, and Pulumi never encrypts an ID (pulumi/pulumi#2717).
"""

import base64
import hashlib
import json
from collections.abc import Mapping
from dataclasses import dataclass

import pulumi
import pulumi_random as random
import pulumi_tls as tls

from consul_cluster.basics.fingerprint import fingerprint
from consul_cluster.engine.mocks import computed
from consul_cluster.resources.kubernetes.protection import protected
from consul_cluster.resources.trust.given_ca import GivenCa, as_pkcs8
from consul_cluster.settings import CoreSettings
from consul_cluster.settings.generations import CA_KEYS, GOSSIP_KEYS, TOKEN_SETTINGS, generation_name
from consul_cluster.state.record import ACL_SEED, CA_KEY, GOSSIP_KEY
from consul_cluster.state.update import Update

CURVE = "P256"


@dataclass(frozen=True)
class CaKey:
    """The key of a CA.

    `identity` must stay the same while the generation is in `caKeys`: the public key, PEM, or `GivenCa.identity`.
    `private` is the private key, PEM; None if this program does not have it.
    """

    identity: pulumi.Output[str]
    private: pulumi.Output[str] | None


@dataclass(frozen=True)
class Keys:
    """The keys and seeds. A new value of one would break the cluster's trust, so a hook refuses it.

    `ca` has a CA's key for each generation in the setting `caKeys`, in that order. `gossip` has a gossip key, 32 bytes
    in base64, for each generation in the setting `gossipKeys`, in that order. `acl` has a seed, from which ACL tokens
    are derived, for each generation in one of TOKEN_SETTINGS. `snapshot` has the password of each generation up to
    `snapshotKey`, because the snapshots may still have an older one.
    """

    ca: Mapping[int, CaKey]
    gossip: Mapping[int, pulumi.Output[str]]
    acl: Mapping[int, pulumi.Output[str]]
    snapshot: Mapping[int, pulumi.Output[str]]

    @property
    def fingerprints(self) -> dict[str, pulumi.Output[str]]:
        """Return what the record has of the keys and seeds, by its name there; fingerprints are not secret."""
        ca = {generation_name(CA_KEY, generation): key.identity for generation, key in self.ca.items()}
        gossip = {generation_name(GOSSIP_KEY, generation): key for generation, key in self.gossip.items()}
        seeds = {generation_name(ACL_SEED, generation): seed for generation, seed in self.acl.items()}
        secrets = {**ca, **gossip, **seeds}
        return {name: pulumi.Output.unsecret(secret.apply(fingerprint)) for name, secret in secrets.items()}

    @property
    def primary_gossip_key(self) -> pulumi.Output[str]:
        """Return the key with which agents encrypt messages: that of the first generation."""
        return next(iter(self.gossip.values()))

    @property
    def keyring(self) -> pulumi.Output[str]:
        """Return the gossip keys as an agent keeps them in its data directory."""
        return pulumi.Output.all(*self.gossip.values()).apply(json.dumps)

    @property
    def acl_seeds(self) -> pulumi.Output[Mapping[int, str]]:
        """Return the seeds of the ACL tokens by generation."""
        return pulumi.Output.all(*self.acl.values()).apply(lambda seeds: dict(zip(self.acl, seeds, strict=True)))

    @property
    def gossip_fingerprints(self) -> pulumi.Output[str]:
        """Return the fingerprints of the gossip keys, separated by spaces; they are not secret."""
        fingerprints = pulumi.Output.all(*self.gossip.values()).apply(lambda keys: " ".join(map(fingerprint, keys)))
        return pulumi.Output.unsecret(fingerprints)


def create_keys(
    name: str,
    settings: CoreSettings,
    given: Mapping[int, GivenCa],
    update: Update,
    opts: pulumi.ResourceOptions,
) -> Keys:
    """Create the keys and seeds, except the keys of the CAs that are `given`.

    Protect only those that are in use both before and after this update: their generation is the first one in a
    setting, as confirmed and as declared. Others may be removed later, or never come into use if the update is refused.
    """
    before, declared = update.generations, settings.generations

    def options(generation: int, *names: str) -> pulumi.ResourceOptions:
        in_use = any(generation == before[name][0] == declared[name][0] for name in names)
        return protected(opts, when=update.protects_keys and in_use)

    def ca_key(generation: int) -> CaKey:
        if generation in given:
            private = settings.ca_private_keys.get(str(generation))
            return CaKey(
                pulumi.Output.from_input(given[generation].identity),
                pulumi.Output.secret(as_pkcs8(private)) if private else None,
            )
        key = tls.PrivateKey(
            generation_name(f"{name}-ca", generation),
            algorithm="ECDSA",
            ecdsa_curve=CURVE,
            opts=options(generation, CA_KEYS),
        )
        return CaKey(computed(key.public_key_pem), computed(key.private_key_pem))

    ca = {generation: ca_key(generation) for generation in settings.ca_keys}
    gossip = {
        generation: _password(f"{name}-gossip", generation, options(generation, GOSSIP_KEYS))
        for generation in settings.gossip_keys
    }
    acl = {
        generation: _password(f"{name}-acl", generation, options(generation, *TOKEN_SETTINGS))
        for generation in sorted({generation for name in TOKEN_SETTINGS for generation in declared[name]})
    }
    # Also without snapshots: if they are turned off and on again, the password must be the same.
    snapshot = {
        generation: _password(f"{name}-snapshot", generation, protected(opts, when=update.protects_keys))
        for generation in range(1, settings.snapshot_key + 1)
    }
    return Keys(ca, {generation: key.apply(gossip_key) for generation, key in gossip.items()}, acl, snapshot)


def fingerprint_name(name: str, resource: str) -> str:
    """Return the name under which the record has the key with this resource name; empty if it has none. Pure."""
    kind, dash, generation = resource.removeprefix(f"{name}-").partition("-")
    recorded = {"ca": CA_KEY, "gossip": GOSSIP_KEY, "acl": ACL_SEED}
    return f"{recorded[kind]}{dash}{generation}" if kind in recorded else ""


def _password(name: str, generation: int, opts: pulumi.ResourceOptions) -> pulumi.Output[str]:
    password = random.RandomPassword(generation_name(name, generation), length=64, special=False, opts=opts)
    return computed(password.result)


def gossip_key(secret: str) -> str:
    """Return the gossip key for a random string: 32 bytes in base64, for AES-256, as from `consul keygen`.

    The bytes are the string's SHA-256. A string that ends with = is already a key, which `consul-cluster
    adopt` has read from the cluster.
    """
    if secret.endswith("="):
        return secret
    return base64.b64encode(hashlib.sha256(secret.encode()).digest()).decode()
