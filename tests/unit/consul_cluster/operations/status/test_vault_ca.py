import subprocess
from types import SimpleNamespace

import pytest

from consul_cluster.operations.status.vault_ca import _failed_signing


@pytest.mark.parametrize(
    ("api", "cause"),
    [
        ("""echo '{"PrivateKeyPEM": "secret"}'""", ""),
        ("printf 'Code: 403.\\n\\t* permission denied'", "Code: 403. * permission denied"),
        ("""printf '{"PrivateKeyPEM": "secret'; return 28""", "no answer: curl's exit code is 28"),
    ],
)
def test_the_signing_check_gives_the_cause_and_never_the_key(api, cause):
    def run(script, url):
        command = ["sh", "-ec", f"api() {{ {api}; }}\n{script}", "sh", url]
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout

    problem = _failed_signing(SimpleNamespace(run=run, url=str))
    assert problem.partition("(")[2].rpartition(")")[0] == cause
    assert bool(problem) == bool(cause)
    assert "secret" not in problem
