"""What an update needs from the project around the component, which a user's own project may lack."""

import re
from collections.abc import Iterator
from pathlib import Path

import pulumi
from pydantic.alias_generators import to_snake

from consul_cluster.engine.output_values import result_of
from consul_cluster.engine.provider_config import provider_without_identifier, provider_without_upsert
from consul_cluster.engine.stack import stack_config
from consul_cluster.settings import PROJECT, CoreSettings


def project_warnings(settings: CoreSettings, opts: pulumi.ResourceOptions) -> Iterator[str]:
    """Yield what keeps an update from doing what the user means."""
    if version := result_of(provider_without_upsert(opts)):
        yield (
            f"pulumi-kubernetes {version} fails to create an object that exists. So pulumi up cannot continue an "
            "interrupted update, use an existing namespace for an add-on, or create a destroyed stack again. Run "
            "pulumi config set kubernetes:upsertExistingObjects true; or, if the program has its own Provider, set its "
            "argument upsert_existing_objects"
        )
    origin = settings.origin
    if keys := origin.inherited_keys:
        yield (
            f"The project has another name than {PROJECT}, so pulumi config cannot remove or reset {', '.join(keys)}. "
            f"In the stack's settings file, replace the prefix {PROJECT}: with the project's name"
        )
    for key in settings.unread_keys(stack_config()[0], pulumi.get_project()):
        prefix, _, name = key.partition(":")
        if origin.config_name not in ("", prefix):
            yield f"The program does not read {key}. Set {origin.config_name}:{name} instead"
        elif origin.python_keys:
            yield f"The program does not read {key}. Write Settings.from_config(…), without {to_snake(name)}"
        else:
            yield f"The program does not read {key}. Pass {name} to the component as an argument"


def project_notes(opts: pulumi.ResourceOptions) -> Iterator[str]:
    """Yield the options that a new stack should have."""
    project = Path(pulumi.get_root_directory() or "", "Pulumi.yaml")
    if project.is_file() and not re.search(rb"(?m)^[^#\n]*refresh:", project.read_bytes()):
        yield (
            "An update restores what others change or delete in Kubernetes only after a refresh. Add this line to "
            "Pulumi.yaml: options: {refresh: always}"
        )
    if result_of(provider_without_identifier(opts)):
        yield (
            "Pulumi would take a new kubeconfig for another Kubernetes cluster. Run pulumi config set "
            "kubernetes:clusterIdentifier consul; or, if the program has its own Provider, set its argument "
            "cluster_identifier"
        )
