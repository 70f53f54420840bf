"""The parts of the toolchain and their versions."""

from __future__ import annotations

import platform
import shutil

from tools.toolchain import given_consul
from tools.toolchain.errors import ToolchainError
from tools.toolchain.part_kinds import (
    PARTS,
    CondaPart,
    ConsulImagePart,
    ConsulPart,
    DebianPart,
    EnvoyImagePart,
    GivenPart,
    GoPart,
    MavenPart,
    ModuleFilesPart,
    NftImagePart,
    Part,
    PulumiHomePart,
    PythonImagePart,
    PythonPart,
    SchemasPart,
)

KUBERNETES_VERSION = "1.37.3"
OLDEST_KUBERNETES_VERSION = "1.27.16"
"""The last release of the oldest minor version that the program supports."""
BUILT_CONSUL_VERSION = "1.22.7"
"""The newest Consul that Go's module proxy has. The examples use its image for its shell and curl."""
_GIVEN_CONSUL = given_consul.program()
CONSUL_VERSION = given_consul.version(_GIVEN_CONSUL) if _GIVEN_CONSUL else BUILT_CONSUL_VERSION
"""The version on which tests run."""
CONSUL_IMAGE = f"hashicorp/consul:{CONSUL_VERSION}"
CONSUL_NFT_IMAGE = f"{CONSUL_IMAGE}-nft"
"""The same image with `nft` instead of `iptables`, as the official image of Consul 2.1 has."""
_HAS_OTHER_CONSUL = CONSUL_VERSION != BUILT_CONSUL_VERSION
PREVIOUS_CONSUL_VERSION = BUILT_CONSUL_VERSION if _HAS_OTHER_CONSUL else "1.22.6"
"""The version from which tests upgrade."""
CONSUL_IMAGE_PARTS = ("consul-image", *(["consul-previous-image"] if _HAS_OTHER_CONSUL else []))
"""The images of Consul that every local Kubernetes gets."""
_CONSUL_CHECKSUMS = {
    BUILT_CONSUL_VERSION: "h1:XSVUnB1lMFFZPTPuUJ15YebygLyBwBstFj5He24MU6U=",
    "1.22.6": "h1:88IgAZk0XeUEs3oWaUTpYQSSIcFvSHMZWI1ECIionmw=",
}
PULUMI_VERSION = "3.280.0"
PULUMI_PACKAGE_VERSION = "3.272.0"
"""The version of Pulumi's Python package, which appears later than the engine."""
COREDNS_VERSION = "1.13.1"
NETWORK_POLICIES_VERSION = "0.8.0"
PROVISIONER_VERSION = "0.0.30"
CERT_MANAGER_VERSION = "1.21.2"
ENVOY_VERSION = "1.39.3"
ENVOY_IMAGE = f"envoyproxy/envoy:v{ENVOY_VERSION}"
PYTHON_IMAGE = "python:3.14.8-slim"
"""The default image of the syncs. The local one has this name, but the Python of the machine's distribution."""
RESTIC_VERSION = "0.18.1"
VERSITYGW_VERSION = "1.8.0"
PROVIDERS = {"kubernetes": "4.27.0", "random": "4.21.1", "tls": "5.2.3"}
"""Pulumi's providers, in the versions of the Python packages in requirements.txt."""
YAML_VERSION = "1.38.1"
CHECKER_VERSIONS = {"kube-score": "1.20.0", "kubeconform": "0.8.0", "actionlint": "1.7.12", "promtool": "0.316.0"}


def _kubernetes_variables(version: str = KUBERNETES_VERSION) -> tuple[tuple[str, str], ...]:
    major, minor, _ = version.split(".")
    values = {"gitVersion": f"v{version}", "gitMajor": major, "gitMinor": minor, "gitTreeState": "clean"}
    packages = ("component-base", "client-go/pkg")
    return tuple((f"k8s.io/{package}/version.{name}", value) for package in packages for name, value in values.items())


def _in_kubernetes_module(name: str, main: str, cpu_seconds: int, *, program: str = "") -> GoPart:
    """Return a program in Kubernetes' module. It is built after Kubernetes, which compiles most of its packages."""
    return GoPart(
        name,
        module_of="kubernetes",
        main=main,
        makes=(program or name,),
        after="kubernetes",
        cpu_seconds=cpu_seconds,
        variables=_kubernetes_variables(),
    )


def _oldest_kubernetes(name: str, cpu_seconds: int, *, after: str = "kube-apiserver-oldest") -> GoPart:
    """Return a program of the oldest Kubernetes, with `-oldest` at the end of its name."""
    return GoPart(
        f"{name}-oldest",
        module_of="kubernetes-oldest",
        main=f"k8s.io/kubernetes/cmd/{name}",
        makes=(f"{name}-oldest",),
        after=after,
        cpu_seconds=cpu_seconds,
        variables=_kubernetes_variables(OLDEST_KUBERNETES_VERSION),
        tags=("providerless", "timetzdata"),  # without clients of clouds, with the time zones of CronJobs
    )


def _provider(name: str) -> GoPart:
    program = f"pulumi-resource-{name}"
    beside: tuple[str, ...] = ()
    if name == "kubernetes":
        upstream = "github.com/pulumi/pulumi-kubernetes/provider/v4"
        beside = tuple(f"{upstream}@cmd/{program}/{file}" for file in ("schema.json", "terraform-mapping.json"))
    return GoPart(
        f"provider-{name}",
        main=".",
        makes=(program,),
        after={"kubernetes": "kubernetes", "random": "pulumi", "tls": "provider-random"}[name],
        cpu_seconds={"kubernetes": 240, "random": 38, "tls": 3}[name],
        variables=(("main.version", PROVIDERS[name]),),
        beside=beside,
    )


def _consul(name: str, version: str, cpu_seconds: int, *, after: str = "") -> ConsulPart:
    checksum = _CONSUL_CHECKSUMS[version]
    # With CONSUL_BINARY, the previous version is the one that is otherwise the part `consul`.
    module = "consul" if version == BUILT_CONSUL_VERSION and name != "consul" else ""
    return ConsulPart(
        name, module_of=module, makes=(name,), after=after, cpu_seconds=cpu_seconds, version=version, checksum=checksum
    )


def _jq() -> Part:
    """Return conda-forge's jq 1.8, as in the official image, if it can be installed; otherwise the distribution's."""
    current = CondaPart("jq")
    if current.built or (platform.machine() == "x86_64" and shutil.which("micromamba")):
        return current
    return DebianPart("jq", packages=("jq",), closure=True, without=("libc6",))


def _checker(name: str, variable: str, cpu_seconds: int, *tags: str) -> GoPart:
    version = CHECKER_VERSIONS[name]
    return GoPart(name, makes=(name,), variables=((variable, version),), tags=tags, cpu_seconds=cpu_seconds)


_PREVIOUS_CONSUL = (
    _consul("consul-previous", PREVIOUS_CONSUL_VERSION, 60, after="consul"),
    ConsulImagePart(
        "consul-previous-image", needs=("consul-previous", "debian", "curl", "jq"), version=PREVIOUS_CONSUL_VERSION
    ),
)

CLUSTER = (
    DebianPart(
        "debian",
        makes=(
            *("etcd", "containerd", "containerd-shim-runc-v2", "ctr", "runc", "busybox"),
            *("iptables", "iptables-save", "iptables-restore"),
            *("ip6tables", "ip6tables-save", "ip6tables-restore"),
            *("conntrack", "ipset", "socat"),
        ),
        packages=(
            *("etcd-server", "containerd", "runc", "containernetworking-plugins", "busybox-static"),
            *("iptables", "libxtables12", "libip4tc2", "libip6tc2"),
            *("conntrack", "libnetfilter-conntrack3", "libnfnetlink0", "libmnl0"),
            *("ipset", "libipset13"),
            *("socat", "libwrap0"),
        ),
    ),
    GoPart(
        "kubernetes",
        main=".",
        cpu_seconds=270,
        makes=(
            *("kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kube-proxy"),
            "kubeadm",
        ),
        variables=_kubernetes_variables(),
    ),
    # Not in the same binary, in which each call would take 20 ms and 45 MB of memory more.
    _in_kubernetes_module("kubectl", "k8s.io/kubernetes/cmd/kubectl", 15),
    _in_kubernetes_module("coredns", "./coredns", 4),
    GivenPart("consul", makes=("consul",), program=_GIVEN_CONSUL)
    if _GIVEN_CONSUL
    else _consul("consul", BUILT_CONSUL_VERSION, 180),
    DebianPart("curl", packages=("curl", "libc-bin", "iptables"), closure=True),
    _jq(),
    ConsulImagePart("consul-image", needs=("consul", "debian", "curl", "jq"), version=CONSUL_VERSION),
    *(_PREVIOUS_CONSUL if _HAS_OTHER_CONSUL else ()),
    DebianPart("debian-python", packages=("python3",), closure=True),
    PythonImagePart("python-image", needs=("debian-python", "debian"), image=PYTHON_IMAGE),
    _in_kubernetes_module("ingress", "./ingress", 1),
    _in_kubernetes_module(
        "network-policies", "sigs.k8s.io/kube-network-policies/cmd", 8, program="kube-network-policies"
    ),
)
"""The parts of the local Kubernetes, in the order in which it needs them."""

ENGINE = (
    GoPart(
        "pulumi",
        makes=("pulumi",),
        cpu_seconds=165,
        variables=(("github.com/pulumi/pulumi/sdk/v3/go/common/version.Version", f"v{PULUMI_VERSION}"),),
    ),
    *(_provider(name) for name in PROVIDERS),
    PulumiHomePart(
        "pulumi-home",
        # The engine searches its language host in its own folder, so this `pulumi` is the one to run.
        makes=("pulumi", "pulumi-language-python"),
        needs=("pulumi", *(f"provider-{name}" for name in PROVIDERS)),
    ),
)
"""The parts of Pulumi, for machines that have none installed."""

CHECKERS = (
    *(() if _HAS_OTHER_CONSUL else _PREVIOUS_CONSUL),
    DebianPart("nftables", packages=("nftables",), closure=True, without=("libc6",)),
    NftImagePart("consul-nft-image", needs=("consul-image", "curl", "nftables"), image=CONSUL_NFT_IMAGE),
    _checker(
        "promtool",
        "github.com/prometheus/common/version.Version",
        95,
        # Leave out the service discovery of clouds, which takes longer to compile than everything else.
        *("remove_all_sd", "enable_kubernetes_sd", "enable_consul_sd", "enable_dns_sd"),
    ),
    _checker("kube-score", "main.version", 30),
    _checker("kubeconform", "main.version", 2),
    _checker("actionlint", "github.com/rhysd/actionlint.version", 3),
    DebianPart("shellcheck", makes=("shellcheck",), packages=("shellcheck",)),
    GoPart("kind", makes=("kind",)),
    GoPart("linearizability", main=".", makes=("linearizability",)),
    GoPart(
        "local-path-provisioner",
        makes=("local-path-provisioner",),
        cpu_seconds=60,
        variables=(("main.VERSION", f"v{PROVISIONER_VERSION}"),),
    ),
    GoPart(
        "cert-manager",
        main=".",
        makes=("cert-manager",),
        cpu_seconds=120,
        variables=(("github.com/cert-manager/cert-manager/pkg/util.AppVersion", f"v{CERT_MANAGER_VERSION}"),),
        beside=tuple(
            f"github.com/cert-manager/cert-manager@deploy/crds/cert-manager.io_{kind}.yaml"
            for kind in ("certificaterequests", "certificates", "clusterissuers", "issuers")
        ),
    ),
    GoPart(
        "restic",
        makes=("restic",),
        cpu_seconds=40,
        variables=(("main.version", RESTIC_VERSION),),
        tags=("disable_grpc_modules",),  # as in upstream's releases
    ),
    GoPart(
        "versitygw",
        makes=("versitygw",),
        cpu_seconds=45,
        variables=(("main.Version", f"v{VERSITYGW_VERSION}"),),
    ),
    DebianPart("xfs", makes=("mkfs.xfs", "xfs_growfs"), packages=("xfsprogs", "libinih1", "liburcu8")),
    SchemasPart("kubernetes-schemas"),
    SchemasPart("kubernetes-oldest-schemas", module_of="kubernetes-oldest"),
    PythonPart("checkov"),
    PythonPart("envoy"),
    EnvoyImagePart("envoy-image", needs=("envoy", "curl"), image=ENVOY_IMAGE),
    DebianPart(
        "chromium",
        makes=("chromium",),
        packages=("chromium", "fonts-dejavu-core"),
        closure=True,
        without=(
            "libc6",  # the machine's loader needs the machine's C library
            # 250 MB for graphics hardware, desktops and package scripts, which a headless browser does not use.
            *("libgl1-mesa-dri", "mesa-libgallium", "libllvm*", "libz3-*", "adwaita-icon-theme", "systemd"),
            *("perl", "libperl5*", "perl-modules-*", "x11-utils", "xdg-utils"),
        ),
        ours=("browser/chromium", "browser/fonts.conf"),
        substitutes=("google-chrome", "chromium", "chromium-browser"),  # Ubuntu has Chromium only as a snap
    ),
)
"""Parts that only tests need: checkers of what this project writes, what tests add to a cluster, and a browser."""

LANGUAGES = (
    GoPart(
        "language-yaml",
        makes=("pulumi-language-yaml",),
        cpu_seconds=50,
        variables=(("github.com/pulumi/pulumi-yaml/pkg/version.Version", f"v{YAML_VERSION}"),),
    ),
    GoPart(
        "sdk-generator",
        module_of="language-yaml",
        main="./sdk-generator",
        makes=("sdk-generator",),
        after="language-yaml",
        libraries=(  # what a generated Go SDK imports
            *("context", "errors", "fmt", "os", "reflect", "regexp", "strconv", "strings", "github.com/blang/semver"),
            *("github.com/pulumi/pulumi/sdk/v3/go/pulumi", "github.com/pulumi/pulumi/sdk/v3/go/pulumi/internals"),
        ),
    ),
)
"""For tests of the component in other languages: Pulumi's YAML language host, and its generators of SDKs."""

OLDEST = (
    _oldest_kubernetes("kube-apiserver", 200, after=""),
    _oldest_kubernetes("kube-controller-manager", 20),
    _oldest_kubernetes("kube-scheduler", 20),
    _oldest_kubernetes("kubelet", 20),
    _oldest_kubernetes("kube-proxy", 20),
)
"""The oldest supported version of Kubernetes, for the scenario `kubernetes`."""

PROGRAMS = (
    CondaPart(
        "conda-programs",
        makes=("vault", "terraform", "traefik", "nomad", "nginx", "postgres", "python", "java"),
        cpu_seconds=40,
    ),
    DebianPart("haproxy", makes=("haproxy",), packages=("haproxy",), closure=True, without=("libc6",)),
    CondaPart("traefik"),
    CondaPart("vault"),
    ModuleFilesPart(
        "gateway-api", module_of="external-dns", origin="sigs.k8s.io/gateway-api", pattern="config/crd/standard/*.yaml"
    ),
    # The version of the default image of the syncs.
    CondaPart("conda-python"),
    PythonPart("patroni"),
    MavenPart("spring-cloud-consul"),
    GoPart("prometheus", makes=("prometheus",), cpu_seconds=150, tags=("remove_all_sd", "enable_consul_sd")),
    GoPart("consul-template", makes=("consul-template",), cpu_seconds=25),
    GoPart(
        "go-library", module_of="consul-template", main="./go-library", makes=("go-library",), after="consul-template"
    ),
    GoPart("external-dns", main=".", makes=("external-dns",), cpu_seconds=220),
)
"""Programs that use Consul, on which a scenario tries the pages in docs/how-to/programs; and their neighbors."""

MACHINE = (
    DebianPart(
        "debian-machine",
        makes=("debootstrap", "wget", "gpgv", "mkfs.ext4", "qemu-system-x86_64"),
        packages=("debootstrap", "debian-archive-keyring", "wget", "gpgv", "e2fsprogs", "qemu-system-x86"),
        closure=True,
        without=("libc6",),
    ),
)
"""For the test that installs Debian 13 into a folder, and boots it as a virtual machine."""

ALL = CLUSTER + ENGINE + CHECKERS + LANGUAGES + OLDEST + PROGRAMS + MACHINE

PARTS.update({part.name: part for part in ALL})
_BY_PROGRAM = {program: part for part in ALL for program in part.makes}


def named(name: str) -> Part:
    """Return the part of that name. Raise ToolchainError with the known names if there is none."""
    if name not in PARTS:
        raise ToolchainError(f"There is no part {name!r}. Parts: {', '.join(PARTS)}")
    return PARTS[name]


def maker(program: str) -> Part:
    """Return the part that contains `program`. Raise ToolchainError with the known programs if there is none."""
    if program not in _BY_PROGRAM:
        raise ToolchainError(f"No part contains the program {program!r}. Programs: {', '.join(_BY_PROGRAM)}")
    return _BY_PROGRAM[program]
