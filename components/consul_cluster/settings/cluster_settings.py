"""The settings of the cluster as a whole: its namespace, its names in DNS, and the version of Consul. Pure."""

from collections.abc import Iterator
from typing import Annotated

from consul_cluster.basics.image_references import tag_version
from consul_cluster.settings.kubernetes_syntax import SUBDOMAIN, is_service_name
from consul_cluster.settings.setting import Change, Setting, guarded, refused
from consul_cluster.settings.topic import Conflict, Topic
from consul_cluster.settings.value_types import Host, Image, Label, matching, only

_DEFAULT_DOMAIN = "consul"

# Zones of Kubernetes' DNS, of https://www.iana.org/assignments/special-use-domain-names/, and of the clouds:
# https://cloud.google.com/compute/docs/internal-dns, https://docs.aws.amazon.com/vpc/latest/userguide/vpc-dns.html
_SERVED_ZONES = (
    *("cluster.local", "clusterset.local", "svc", "localhost", "onion"),
    *("google.internal", "compute.internal", "ec2.internal", "internal.cloudapp.net"),
)

# A DNS name has at most 253 characters (RFC 1035). In NAME.service.DATACENTER.DOMAIN, a NAME of 63 characters,
# `service` and the dots take 73.
_MOST_ZONE_CHARACTERS = 180

# The labels between a name and the domain that have a meaning: https://developer.hashicorp.com/consul/docs/services/discovery/dns-static-lookups
_DNS_KEYWORDS = {"addr", "connect", "ingress", "node", "query", "service", "virtual"}

# It has all keys of the agents' configuration: https://github.com/hashicorp/consul/pull/17171
_OLDEST_VERSION = (1, 16)

_OTHER_NAME = "the servers verify each other by this name, so updated servers could not talk to the others"


def _is_own_namespace(text: str) -> bool:
    """Return whether the stack may create and delete a namespace."""
    return text != "default" and not text.startswith("kube-")


Namespace = Annotated[Label, only(_is_own_namespace)]
ClusterDomain = Annotated[Host, matching(SUBDOMAIN, "a DNS domain")]
Domain = Annotated[ClusterDomain, only(lambda text: not is_service_name(text))]


class ClusterSettings(Topic):
    """The settings of the cluster as a whole."""

    namespace: Annotated[
        Namespace,
        Setting(
            purpose="The cluster's namespace",
            allowed="a namespace name (lower-case letters, digits and -, at most 63) other than default, kube-* and "
            "the namespaces of other programs in these settings",
            change=refused("every object would be replaced, the servers' StatefulSet among them"),
            secret=False,
        ),
    ] = "consul"
    create_namespace: Annotated[
        bool,
        Setting(
            purpose="Whether the stack creates the namespace. If false, it must exist, and may contain other objects; "
            "the stack then creates no namespace for an add-on either",
            allowed="true or false",
            change=refused("the stack would give up its own namespace, or take over one that it did not create"),
        ),
    ] = True
    lock_enabled: Annotated[
        bool,
        Setting(
            purpose="Whether Kubernetes refuses the destroy of another stack, and in production the deletion of the "
            "data. Turn it off if somebody who updates the stack may not manage admission policies",
            allowed="true or false",
            change=Change("in place; to `false` in production: first run `pulumi state unprotect` for the lock"),
        ),
    ] = True
    datacenter: Annotated[
        Label,
        Setting(
            purpose="The name of the Consul datacenter",
            allowed="lower-case letters, digits and -, at most 63; no keyword of Consul's DNS such as service or node",
            change=refused(_OTHER_NAME),
        ),
    ] = "dc1"
    domain: Annotated[
        Domain,
        Setting(
            purpose="The DNS domain that Consul serves",
            allowed="a DNS domain that only Consul serves, such as consul or consul.example.com, but not "
            "example.com or cluster.local; at most 180 characters together with datacenter",
            change=refused(_OTHER_NAME),
        ),
    ] = _DEFAULT_DOMAIN
    cluster_domain: Annotated[
        ClusterDomain,
        Setting(
            purpose="The DNS domain of the Kubernetes cluster. The agents' certificates contain the names of their "
            "Services with and without it",
            allowed="a DNS domain",
            change=Change("in place: new certificates; agents reload them"),
        ),
    ] = "cluster.local"
    image: Annotated[
        Image,
        Setting(
            purpose="The Consul image",
            allowed="an image with the tag of a version, or with a digest: name:tag or name@sha256:…; the name "
            "in lower case; Consul 1.16 or later",
            change=guarded(
                "rolling update; refused if the version is older, or more than two minor versions ahead",
                restarts_servers=True,
            ),
            built_locally=True,
        ),
    ] = "hashicorp/consul:2.1.1"

    def _unfit_for_new_cluster(self) -> Iterator[Conflict]:
        if len(self.datacenter) + len(self.domain) > _MOST_ZONE_CHARACTERS:
            yield Conflict(["domain"])
        elif hides_other_names(self.domain, self.cluster_domain):
            reason = "Consul would hide the names of others in its domain" if self.domain == _DEFAULT_DOMAIN else ""
            yield Conflict(["domain", "cluster_domain"], reason)
        if self.datacenter in _DNS_KEYWORDS:
            yield Conflict(["datacenter"])
        if () < tag_version(self.image) < _OLDEST_VERSION:
            yield Conflict(["image"])


def hides_other_names(domain: str, cluster_domain: str) -> bool:
    """Return whether Consul would hide the DNS names of others in a domain, such as `com`, `example.com` or `local`.

    `consul` and `consul.example.com` hide none. The list of public suffixes is https://publicsuffix.org.
    """
    if any(
        f".{domain}".endswith(f".{zone}") or zone.endswith(f".{domain}") for zone in (cluster_domain, *_SERVED_ZONES)
    ):
        return True
    if domain == _DEFAULT_DOMAIN:
        return False
    # Few clusters have another domain, and it takes time to import and parse the list.
    from publicsuffixlist import PublicSuffixList

    public = PublicSuffixList(accept_unknown=False)
    return domain in (public.publicsuffix(domain), public.privatesuffix(domain))
