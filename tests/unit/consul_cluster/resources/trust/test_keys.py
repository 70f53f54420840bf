"""The gossip keys, which come from random strings."""

import base64
from string import ascii_letters, digits

from hypothesis import given
from hypothesis import strategies as st

from consul_cluster.resources.trust.keys import gossip_key


def test_an_adopted_gossip_key_stays_as_it_is() -> None:
    key = gossip_key("a password")
    assert gossip_key(key) == key


@given(st.text(ascii_letters + digits, min_size=1))
def test_a_gossip_key_is_32_bytes_and_differs_from_its_source(text: str) -> None:
    key = gossip_key(text)
    assert len(base64.b64decode(key, validate=True)) == 32
    assert key == gossip_key(text)
    assert len(text) < 8 or text not in key
