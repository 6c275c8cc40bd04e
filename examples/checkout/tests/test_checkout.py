"""Run with: pytest --tribunal-explore, in an environment that has Tribunal's wheel."""

import uuid
from urllib.request import urlopen


def test_an_order_is_accepted(tribunal):
    url = f"http://{tribunal.address('api')}/orders/{uuid.uuid4()}"
    assert urlopen(url, b"", timeout=5).status == 201
