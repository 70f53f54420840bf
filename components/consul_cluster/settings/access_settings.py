"""The settings of ACLs and of the pods that may use Consul: their namespaces, tokens and logins. Pure."""

import re
from collections.abc import Iterator
from functools import partial
from itertools import islice
from typing import Annotated

from pydantic import AfterValidator

from consul_cluster.settings.access_rules import ACCESS_ALLOWED, AccessToken, Account
from consul_cluster.settings.kubernetes_syntax import LABEL, LABEL_ALLOWED
from consul_cluster.settings.problems import NOT_SHOWN
from consul_cluster.settings.setting import IN_PLACE, Change, Setting, guarded
from consul_cluster.settings.topic import Conflict, Topic
from consul_cluster.settings.validation_errors import as_path
from consul_cluster.settings.value_types import Label, Word, at_most, distinct, matching, only
from consul_cluster.settings.written_forms import UUID


def _is_foreign_service(text: str) -> bool:
    """Return whether a service is not the one that the servers register."""
    return text.partition("/")[0] != "consul"


# They are one environment variable of a Job, with at most 128 KiB.
_MOST_LOGINS = 1000

# In the name of an auth method: validAuthMethodName in Consul's acl/validation.go.
_MOST_METHOD_CHARACTERS = 128


NO_TOKENS = "aclEnabled is false, so Consul has no tokens: remove one of the settings"
"""Why a setting that asks for a token cannot be used."""

_NOT_CONSUL = "a service other than consul"

ServiceToken = Annotated[
    Word,
    matching(f"{LABEL}(/[0-9]+)?", f"{LABEL_ALLOWED}; or with a number, as in web/2"),
    only(_is_foreign_service, _NOT_CONSUL),
    only(lambda text: not re.match(UUID, text), "the name of a service, not its token"),
]
ServiceLogin = Annotated[Account, only(lambda text: _is_foreign_service(text.partition("/")[2]), _NOT_CONSUL)]
AccessTokens = dict[Label, AccessToken]


class AccessSettings(Topic):
    """The settings of ACLs and of the pods that may use Consul."""

    acl_enabled: Annotated[
        bool,
        Setting(
            purpose="Whether Consul's ACLs deny what no token allows",
            allowed="true or false; in production true",
            change=guarded("to `true`: rolling update; to `false`: refused", restarts_servers=True),
        ),
    ] = True
    client_namespaces: Annotated[
        tuple[Label, ...],
        Setting(
            purpose="The namespaces whose pods may connect to the clients and query Consul's DNS",
            allowed="a list of namespace names",
            change=IN_PLACE,
        ),
    ] = ()
    service_tokens: Annotated[
        tuple[ServiceToken, ...],
        distinct(),
        Setting(
            purpose="The services of other projects: each gets a token that may register it. If a service has several "
            "entries, such as `web/2` and `web`, the output has the token of the first one",
            allowed="a list of service names (lower-case letters, digits and -, at most 63; not consul), optionally "
            "with a number, such as web/2, for another token; no entry twice; empty if aclEnabled is false",
            change=Change("in place, restarts no pod; removing an entry revokes its token"),
        ),
    ] = ()
    service_logins: Annotated[
        tuple[ServiceLogin, ...],
        AfterValidator(partial(at_most, _MOST_LOGINS)),
        distinct(),
        Setting(
            purpose="The Kubernetes ServiceAccounts of other projects whose pods may log in to Consul. They get a "
            "token that may register the service with the name of the ServiceAccount. Only the listed namespaces may "
            "use this name, also for a Service",
            allowed="a list of NAMESPACE/SERVICEACCOUNT, such as shop/web: a namespace in clientNamespaces, and a name "
            "of lower-case letters, digits and -, at most 63, other than consul; no entry twice; empty if aclEnabled "
            "is false",
            change=Change("in place, restarts no agent; removing an entry revokes the tokens that its pods have"),
        ),
    ] = ()
    access_tokens: Annotated[
        AccessTokens,
        Setting(
            purpose="The tokens of other programs, by name, each with its rules, and with the ServiceAccounts whose "
            "pods may log in for a token with these rules",
            allowed=ACCESS_ALLOWED,
            change=Change(
                "in place, restarts no pod; changing the rules keeps the token; removing an entry or a login revokes "
                "its tokens"
            ),
            # It has rules, and no token. As a secret, it would hide every text with "read" in it.
            secret=False,
        ),
    ] = {}

    @property
    def login_namespaces(self) -> tuple[str, ...]:
        """Return the namespaces whose ServiceAccounts may all log in. Only an add-on's settings name any."""
        return ()

    @property
    def reserved_names(self) -> list[str]:
        """Return the services for which these ServiceAccounts may not log in. An add-on's settings may name more."""
        return self.login_services

    @property
    def access_logins(self) -> list[str]:
        """Return each login of `access_tokens` as NAMESPACE/SERVICEACCOUNT/NAME."""
        return [f"{login}/{name}" for name, token in self.access_tokens.items() for login in token.logins]

    @property
    def has_logins(self) -> bool:
        """Return whether any pod may log in."""
        return bool(self.service_logins or self.access_logins or self.login_namespaces)

    @property
    def login_accounts(self) -> list[str]:
        """Return the names of the ServiceAccounts in `service_logins` and `access_tokens`, sorted."""
        return sorted({entry.split("/")[1] for entry in (*self.service_logins, *self.access_logins)})

    @property
    def login_services(self) -> list[str]:
        """Return the names of the ServiceAccounts in `service_logins`, sorted. Only the listed ones get these names."""
        return sorted({entry.partition("/")[2] for entry in self.service_logins})

    def _conflicts(self) -> Iterator[Conflict]:
        if self.production and not self.acl_enabled:
            yield Conflict(["acl_enabled"])
        for name in ("service_tokens", "service_logins", "access_tokens"):
            if getattr(self, name) and not self.acl_enabled:
                yield Conflict([name], NO_TOKENS)
        if self.acl_enabled:
            yield from islice(self._unusable_logins(), 1)

    def _unusable_logins(self) -> Iterator[Conflict]:
        callers = {*self.client_namespaces}
        for index, login in enumerate(self.service_logins):
            if (namespace := login.partition("/")[0]) not in callers:
                yield Conflict(["service_logins"], f"add {namespace} to clientNamespaces", f"[{index}]", login)
        for name, token in self.access_tokens.items():
            for index, login in enumerate(token.logins):
                path = f"{as_path(name)}.logins[{index}]"
                if (namespace := login.partition("/")[0]) not in callers:
                    yield Conflict(["access_tokens"], f"add {namespace} to clientNamespaces", path, login)
                elif len(f"{login}/{name}") > _MOST_METHOD_CHARACTERS:
                    reason = f"with the token's name, it may have at most {_MOST_METHOD_CHARACTERS - 1} characters"
                    yield Conflict(["access_tokens"], reason, path, login)
        if (count := len(self.access_logins)) > _MOST_LOGINS:
            yield Conflict(["access_tokens"], f"it has {count} logins; at most {_MOST_LOGINS}", value=NOT_SHOWN)
