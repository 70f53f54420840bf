import pytest

from consul_cluster.operations.status.signing import grpc_error

HEADERS = "HTTP/2 200 \r\ncontent-type: application/grpc\r\n"


@pytest.mark.parametrize(
    ("printed", "error"),
    [
        (f"{HEADERS}\r\ngrpc-status: 0\r\ngrpc-message: \r\n", ""),
        (f"{HEADERS}grpc-status: 13\r\ngrpc-message: Code: 403.%0A%09* denied\r\n\r\n", "Code: 403. * denied"),
        (f"{HEADERS}\r\ncurl: (28) Operation timed out\n", "(28) Operation timed out"),
        ("HTTP/1.1 400 Bad Request\r\n", "HTTP/1.1 400 Bad Request"),
        ("", "no answer"),
    ],
)
def test_only_the_status_0_is_a_success(printed, error):
    assert grpc_error(printed) == error
