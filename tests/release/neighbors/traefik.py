"""The manual's examples for the Gateway API, and requests through Traefik."""

import re

import yaml

from tests.support.mesh import CURL
from tests.support.stack import PROJECT_DIR

PORT = 8443


def example(page, word):
    blocks = re.findall("```yaml(.*?)```", (PROJECT_DIR / "docs/how-to" / page).read_text(), re.DOTALL)
    (block,) = [block for block in blocks if word in block]
    return yaml.safe_load(block)


def get(edge, host, path, *options):
    """Send a request from the pod `visitor` through Traefik."""
    through = ("--insecure", "--connect-to", f"::{edge.address('traefik')}:{PORT}")
    return edge.run("visitor", *CURL, *options, *through, f"https://{host}{path}", check=False)
