"""Warn of the objects that settings name and that do not exist.

They are not refused: another resource of the program may create them, and a new namespace has none yet.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from consul_cluster.basics.kubectl import KubectlError
from consul_cluster.resources.contribution import Contribution, Inquiry, Question
from consul_cluster.resources.kubernetes.references import (
    SUBJECT,
    Reference,
    by_place,
    core_references,
    public_values,
    read_missing,
)
from consul_cluster.settings import CoreSettings


def with_missing_objects(added: Contribution, settings: CoreSettings) -> Contribution:
    """Return the add-ons' contribution with an inquiry about their references and those of the core. Pure."""
    references = [*core_references(public_values(settings), settings.namespace), *added.references]
    questions = [Question(SUBJECT, read_missing, (group,)) for group in by_place(references)]
    return replace(added, inquiries=[*added.inquiries, Inquiry(questions, _warnings)])


def _warnings(answers: Sequence[Sequence[Reference] | KubectlError]) -> Iterator[str]:
    for missing in answers:
        if not isinstance(missing, KubectlError):
            yield from (reference.absence() for reference in missing)
