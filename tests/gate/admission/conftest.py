"""One API server with the policies from the previews of two stacks. No pod runs, and no test changes a policy."""

from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import pytest
import yaml

from tests.support.api_server import ApiServer, api_server
from tests.support.applications import account, application
from tests.support.consul import wait_for
from tests.support.manifests import previewed
from tests.support.settings import DEVELOPMENT
from tests.support.stack import PROJECT_DIR, Stack

REGISTERING = DEVELOPMENT | {"registerPods": True, "registerServices": True, "lockEnabled": False}
SETTINGS = REGISTERING | {
    "clientNamespaces": ["apps", "mesh", "shop", "missing"],
    "meshNamespaces": ["mesh", "shop"],
    "serviceLogins": ["missing/vault"],
    "externalServices": {"billing": ["billing.example.com:443"]},
    "monitoring": "annotations",
    "monitoringNamespace": "watching",
}
# What would change the answers of other tests.
BANK_SETTINGS = REGISTERING | {
    "namespace": "second",
    "clientNamespaces": ["bank", "branch"],
    "meshNamespaces": ["bank", "branch"],
    "serviceLogins": ["bank/app", "branch/clerk"],
    "intentions": {"*": ["clerk"]},
    "configEntries": [
        {"Kind": "service-defaults", "Name": "app", "Protocol": "http"},
        {"Kind": "service-intentions", "Name": "app", "JWT": {"Providers": [{"Name": "staff"}]}},
    ],
    "serviceNamespaceSuffix": True,
    "registrationResources": {
        "requests": {"cpu": "50m", "memory": "64Mi"},
        "limits": {"cpu": "400m", "memory": "64Mi"},
    },
}
# The Pod Security level of each namespace.
LEVELS = {"apps": "restricted", "mesh": "restricted", "bank": "restricted", "shop": "privileged"}


@dataclass(frozen=True)
class Namespace:
    """Dry runs in one namespace."""

    server: ApiServer
    name: str

    def answer(self, manifest):
        return self.server.dry_run(self.name, manifest)

    def refusal(self, manifest):
        """Return why Kubernetes refuses an object, or an empty string."""
        return self.answer(manifest).refusal

    def admitted(self, manifest):
        """Return an object that Kubernetes must accept, with what the policies have added."""
        answer = self.answer(manifest)
        assert not answer.refusal
        return answer.object

    def warnings(self, manifest):
        """Return the warnings about an object that Kubernetes must accept."""
        answer = self.answer(manifest)
        assert not answer.refusal
        return answer.warnings

    def sidecars(self, pod):
        """Return the names of a pod's init containers, without their prefix."""
        return [each["name"].split("-")[1] for each in self.admitted(pod)["spec"].get("initContainers", [])]


@pytest.fixture(scope="package")
def kubernetes(tmp_path_factory):
    """Yield the API server, when all policies are in effect."""
    stacks = [Stack(tmp_path_factory.mktemp("stack")) for _ in range(2)]
    for stack, settings in zip(stacks, (SETTINGS, BANK_SETTINGS), strict=True):
        stack.configure(settings)
    with ThreadPoolExecutor() as pool:
        previews = pool.map(previewed, stacks)
        with api_server(tmp_path_factory.mktemp("kubernetes")) as server:
            for name, level in LEVELS.items():
                metadata = {"name": name, "labels": {"pod-security.kubernetes.io/enforce": level}}
                server.apply(None, {"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})
                server.apply(name, account("app"))
            server.apply(None, *(each for objects in previews for each in objects if "AdmissionPolicy" in each["kind"]))
            example = PROJECT_DIR / "examples" / "official-chart" / "reserved-names.yaml"
            server.apply(None, *yaml.safe_load_all(example.read_text()))
            wait_for("the policies", lambda: are_in_effect(server))
            yield server


def are_in_effect(server):
    """Return whether the last policy of each kind works. The API server reads them in the order of their creation."""
    bank = Namespace(server, "bank")
    return bank.sidecars(application("app", port="80")) and bank.refusal(account("consul-gateways-other"))


@pytest.fixture
def apps(kubernetes):
    """Return a namespace whose pods and Services may register, outside the mesh."""
    return Namespace(kubernetes, "apps")


@pytest.fixture
def mesh(kubernetes):
    return Namespace(kubernetes, "mesh")


@pytest.fixture
def shop(kubernetes):
    """Return a namespace in the mesh that allows NET_ADMIN."""
    return Namespace(kubernetes, "shop")


@pytest.fixture
def bank(kubernetes):
    """Return the namespace of BANK_SETTINGS."""
    return Namespace(kubernetes, "bank")
