"""The settings of the pods: what the cluster's owner adds to them, such as metadata, files and sidecars. Pure."""

import re
from typing import Annotated, Self

from pydantic import AfterValidator, Field, model_validator

from consul_cluster.basics.identity import AGENT, COMPONENT_LABEL, INSTANCE_LABEL, NAME_LABEL
from consul_cluster.settings.problems import Refusal
from consul_cluster.settings.setting import IN_PLACE, ROLLING_UPDATE, Setting, rolling
from consul_cluster.settings.topic import Topic
from consul_cluster.settings.value_types import (
    AbsolutePath,
    Annotations,
    Image,
    Label,
    Labels,
    ObjectName,
    Resources,
    SettingsModel,
    Text,
    distinct,
    only,
)

OWN_LABELS = {NAME_LABEL, INSTANCE_LABEL, COMPONENT_LABEL}
"""The labels by which Services, StatefulSets and NetworkPolicies select pods."""

_FOREIGN_LABELS = f"labels other than {', '.join(sorted(OWN_LABELS))}"

OWN_VARIABLES = {
    *("AGENT_KEYRING", "ATTEMPT", "FORMED_FILE", "JOIN_URL", "KEYRING", "MANAGEMENT_TOKEN_FILE"),
    *("MANAGEMENT_TOKEN_GENERATION", "NODE_ID_FILE", "POD_IP", "POD_NAME", "REMOVED_CAS", "VOTER_FILE"),
}
"""The environment variables that this program sets in the agents, except those of the consul CLI."""

# Linux' MAX_ARG_STRLEN, without the zero at the end: https://man7.org/linux/man-pages/man2/execve.2.html
_MOST_BYTES = 32 * 4096 - 1
_TOO_LONG = f"Linux allows at most {_MOST_BYTES} bytes"

_VARIABLE = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")

# These would change what the scripts in the pods do: variables of the consul CLI, of curl, and of the shell.
_FOR_SCRIPTS = re.compile(r"CONSUL_(?!LICENSE_PATH$).*|(http|https|all)_proxy|TMPDIR|PATH|HOME", re.IGNORECASE)

# Directories of the agents' own volumes, and of programs and libraries in the image.
_OWN_DIRECTORY = re.compile(
    r"/(consul|tmp)(/.*)?|/(bin|dev|etc|lib|proc|sbin|sys|usr|usr/bin|usr/lib|usr/local/bin)"
    r"|/etc/(group|hostname|hosts|passwd|resolv\.conf)"
)

VARIABLES_ALLOWED = (
    'a map of strings such as {"TZ": "UTC"}; no secrets (use extraVolumes), and no variable of this program, '
    "of the shell, of a proxy or of the consul CLI, except CONSUL_LICENSE_PATH"
)
METADATA_ALLOWED = (
    "{pods, services, serviceAccounts}, each {labels, annotations}: maps of strings, without the labels "
    f"{', '.join(sorted(OWN_LABELS))}"
)
VOLUMES_ALLOWED = (
    "a list of {mountPath, secret} or {mountPath, configMap}: a directory outside /consul and /tmp, each once, and the "
    "name of a Secret or ConfigMap in the cluster's namespace, which you create"
)
CONTAINERS_ALLOWED = (
    f"a list of {{name, image, command, args, environment, resources}}: a name other than {AGENT}, each once, and an "
    "image with the tag of a version or a digest; the others are optional, as in Kubernetes"
)


def _fits(text: str) -> bool:
    return len(text.encode()) <= _MOST_BYTES


def _fitting(variables: dict[str, str]) -> dict[str, str]:
    """Return environment variables. Raises Refusal if Linux would not start a program with one of them."""
    for name, text in variables.items():
        if not _fits(f"{name}={text}"):
            raise Refusal(f"{_TOO_LONG}, with its name and =", path=f".{name}", value=text)
    return variables


def _is_foreign(variable: str) -> bool:
    """Return whether an agent may have an environment variable: no program in the pod uses it."""
    return variable not in OWN_VARIABLES and not _FOR_SCRIPTS.fullmatch(variable)


Variable = Annotated[str, only(lambda name: bool(_VARIABLE.fullmatch(name)), "letters, digits and _; no digit first")]
Variables = Annotated[dict[Variable, Text], AfterValidator(_fitting)]
AgentVariables = Annotated[
    dict[Annotated[Variable, only(_is_foreign, "a variable that no program in the pod uses")], Text],
    AfterValidator(_fitting),
]
Argument = Annotated[Text, only(_fits, _TOO_LONG)]


class ObjectMetadata(SettingsModel):
    """Labels and annotations for the objects of a kind."""

    labels: Annotated[Labels, only(lambda labels: not OWN_LABELS & labels.keys(), _FOREIGN_LABELS)] = {}
    annotations: Annotations = {}


class ExtraMetadata(SettingsModel):
    """Labels and annotations by the kind of object."""

    pods: ObjectMetadata = ObjectMetadata()
    services: ObjectMetadata = ObjectMetadata()
    service_accounts: ObjectMetadata = ObjectMetadata()


class ExtraVolume(SettingsModel):
    """A directory with the files of a Secret or of a ConfigMap."""

    mount_path: Annotated[AbsolutePath, only(lambda path: not _OWN_DIRECTORY.fullmatch(path))]
    secret: ObjectName | None = None
    config_map: ObjectName | None = None

    @model_validator(mode="after")
    def _has_one_source(self) -> Self:
        if bool(self.secret) == bool(self.config_map):
            raise Refusal("it needs either secret or configMap")
        return self


class Sidecar(SettingsModel):
    """A container that runs beside an agent."""

    # Volumes are named after it, with a prefix.
    name: Annotated[Label, Field(max_length=50), only(lambda name: name != AGENT)]
    image: Image
    command: tuple[Argument, ...] = ()
    args: tuple[Argument, ...] = ()
    environment: Variables = {}
    resources: Resources = Resources()


MetadataByName = dict[Label, ObjectMetadata]
ExtraVolumes = Annotated[tuple[ExtraVolume, ...], distinct("mount_path")]
Sidecars = Annotated[tuple[Sidecar, ...], distinct("name")]


class PodSettings(Topic):
    """The settings of the pods."""

    openshift: Annotated[
        bool,
        Setting(
            purpose="Whether the cluster runs on OpenShift, which assigns the pods' user and group",
            allowed="true or false",
            change=ROLLING_UPDATE,
        ),
    ] = False
    image_pull_secrets: Annotated[
        tuple[ObjectName, ...],
        distinct(),
        Setting(
            purpose="The Secrets with the credentials for the image registries",
            allowed="a list of names of Secrets in the cluster's namespace, of type kubernetes.io/dockerconfigjson, "
            "which you create",
            change=ROLLING_UPDATE,
        ),
    ] = ()
    extra_metadata: Annotated[
        ExtraMetadata,
        Setting(
            purpose="Additional labels and annotations for pods, Services and ServiceAccounts",
            allowed=METADATA_ALLOWED,
            change=rolling("for `pods`: rolling update; else in place"),
        ),
    ] = ExtraMetadata()
    service_metadata: Annotated[
        MetadataByName,
        Setting(
            purpose="Additional labels and annotations for single Services. They take precedence over extraMetadata",
            allowed="a map from names of the cluster's Services, such as consul-ui or consul-0-lb, to {labels, "
            "annotations}, as in extraMetadata",
            change=IN_PLACE,
        ),
    ] = {}
    extra_environment: Annotated[
        AgentVariables,
        Setting(
            purpose="Additional environment variables for the agents",
            allowed=VARIABLES_ALLOWED,
            change=ROLLING_UPDATE,
        ),
    ] = {}
    extra_volumes: Annotated[
        ExtraVolumes,
        Setting(
            purpose="Secrets and ConfigMaps to mount in the agents and their sidecars",
            allowed=VOLUMES_ALLOWED,
            change=ROLLING_UPDATE,
        ),
    ] = ()
    sidecars: Annotated[
        Sidecars,
        Setting(
            purpose="Additional containers in each agent's pod. They share its network, and mount extraVolumes",
            allowed=CONTAINERS_ALLOWED,
            change=ROLLING_UPDATE,
        ),
    ] = ()
