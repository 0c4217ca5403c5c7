"""The driver's Hrana stream, over pooled connections."""

import io
import json
from contextlib import suppress
from typing import Any

from turso_serverless.protocol import ProtocolError
from turso_serverless.session import Session

from .pool import Pool


def _describe_http_error(status: int, body: bytes) -> str:
    with suppress(ValueError, LookupError, TypeError):
        return f"HTTP status {status}: {json.loads(body)['message']}"
    return f"HTTP status {status}"


class PooledSession(Session):
    def __init__(self, pool: Pool, auth_token: str | None) -> None:
        super().__init__("", auth_token)
        self.pool = pool
        # A request got no usable answer, so the state of the stream is unknown.
        self.is_broken = False
        self._first_entry = b""

    def declared_types(self) -> list[str | None]:
        """Returns the `decltype` of each column of the last result, which the driver discards."""
        return [column.get("decltype") for column in json.loads(self._first_entry)["cols"]]

    def close(self) -> None:
        # Without a transaction, the node keeps nothing of the stream.
        if not self.autocommit and not self.is_broken:
            super().close()
        self._reset_stream()

    def _post(self, path: str, body: dict[str, Any]) -> bytes:
        request = json.dumps(body, allow_nan=False).encode()
        try:
            status, response = self.pool.post(path, request, self._headers())
            if status != 200:
                raise ProtocolError(_describe_http_error(status, response))
        except BaseException:
            self.is_broken = True
            raise
        if path.endswith("/cursor"):
            lines = io.BytesIO(response)
            _, self._first_entry = lines.readline(), lines.readline()
        return response
