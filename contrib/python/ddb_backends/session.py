"""The driver's Hrana stream, over pooled connections."""

import json
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, TypedDict

from turso_serverless.protocol import ProtocolError, ServerError, decode_value
from turso_serverless.session import Session, _server_error

from .pool import Pool

Values = tuple[Any, ...]

_BEGIN = '{"sql":"BEGIN"}'
_KEYS_OFF = '{"sql":"PRAGMA foreign_keys = OFF"}'
# A cursor cannot ask for the state of the transaction, but whether this empty step runs tells it.
_PROBE = '{"stmt":{"sql":""},"condition":{"type":"is_autocommit"}}'


class Column(TypedDict):
    name: str
    decltype: str | None


@dataclass(slots=True)
class Result:
    columns: list[Column] = field(default_factory=list)
    rows: list[Values] = field(default_factory=list)
    affected_rows: int = 0
    last_insert_rowid: str | None = None


def _describe_http_error(status: int, body: bytes) -> str:
    with suppress(ValueError, LookupError, TypeError):
        return f"HTTP status {status}: {json.loads(body)['message']}"
    return f"HTTP status {status}"


def _decode_row(row: list[dict[str, Any]]) -> Values:
    values = []
    for value in row:
        kind = value["type"]
        if kind == "text":
            values.append(value["value"])
        elif kind == "integer":
            values.append(int(value["value"]))
        else:
            values.append(decode_value(value))
    return tuple(values)


def _decode_cursor(body: bytes) -> tuple[str, dict[int, Result | ServerError]]:
    """Returns the baton, and the outcomes of the steps that were not skipped."""
    head, *entries, last = json.loads(b"[%b]" % body.rstrip().replace(b"\n", b","))
    if last["type"] != "replication_index":
        raise ValueError("it ends too early")
    outcomes: dict[int, Result | ServerError] = {}
    result = Result()
    for entry in entries:
        match entry["type"]:
            case "row":
                result.rows.append(_decode_row(entry["row"]))
            case "step_begin":
                outcomes[entry["step"]] = result = Result(entry["cols"])
            case "step_end":
                result.affected_rows = entry["affected_row_count"]
                result.last_insert_rowid = entry["last_insert_rowid"]
            case "step_error":
                outcomes[entry["step"]] = _server_error(entry["error"])
            case "error":
                # The node has refused the whole batch.
                outcomes[0] = _server_error(entry["error"])
    return head["baton"], outcomes


class PooledSession(Session):
    def __init__(self, pool: Pool, auth_token: str | None, foreign_keys: bool) -> None:
        super().__init__("", auth_token)
        self.pool = pool
        # A request got no usable answer, so the state of the stream is unknown.
        self.is_broken = False
        # A deferred `BEGIN` does nothing by itself, so it is sent with the next statement.
        self.is_begin_pending = False
        # So is the PRAGMA that turns foreign keys off, since every stream begins with them on.
        self._is_keys_off_pending = not foreign_keys

    @property
    def autocommit(self) -> bool:
        return self._autocommit and not self.is_begin_pending

    def try_defer_begin(self) -> bool:
        """Begins a transaction without a request, unless one is open."""
        if not self.autocommit:
            return False
        self.is_begin_pending = True
        return True

    def try_cancel_begin(self) -> bool:
        """Ends a transaction without a request, if the node has not heard of it."""
        was_pending = self.is_begin_pending
        self.is_begin_pending = False
        return was_pending

    def execute_batch(self, statements: list[str], may_control_transaction: bool) -> Iterator[Result]:
        """Runs statements, given as JSON, in one request. Yields their results up to the first error."""
        pending = self._pending_statements()
        statements = [*pending, *statements]
        steps = [f'{{"stmt":{statements[0]}}}']
        for previous, statement in enumerate(statements[1:]):
            steps.append(f'{{"stmt":{statement},"condition":{{"type":"ok","step":{previous}}}}}')
        if may_control_transaction:
            steps.append(_PROBE)
        # Unlike a pipeline, a cursor does not limit the size of a result.
        body = self._send(
            "/v3/cursor", f'{{"baton":{json.dumps(self._baton)},"batch":{{"steps":[{",".join(steps)}]}}}}'
        )
        try:
            self._baton, outcomes = _decode_cursor(body)
        except (ValueError, LookupError, TypeError) as error:
            raise ProtocolError(f"invalid response: {error}") from None
        done = [statement for index, statement in enumerate(pending) if isinstance(outcomes.get(index), Result)]
        if _KEYS_OFF in done:
            self._is_keys_off_pending = False
        if _BEGIN in done:
            self.is_begin_pending = self._autocommit = False
        if may_control_transaction:
            self._autocommit = len(statements) in outcomes
        for index in range(len(done), len(statements)):
            outcome = outcomes.get(index) or ProtocolError("invalid response: a result is missing")
            if not isinstance(outcome, Result):
                raise outcome
            yield outcome

    def execute_script(self, sql: str) -> None:
        requests: list[dict[str, Any]] = [{"type": "sequence", "sql": sql}]
        if self._pending_statements() == [_KEYS_OFF]:
            self._is_keys_off_pending = False
            requests.insert(0, {"type": "execute", "stmt": json.loads(_KEYS_OFF)})
        for result in self.execute_pipeline(requests):
            if result.get("type") == "error":
                raise _server_error(result.get("error"))

    def close(self) -> None:
        self.is_begin_pending = False
        # Without a transaction, the node keeps nothing of the stream.
        if not self.autocommit and not self.is_broken:
            super().close()
        self._reset_stream()

    def _pending_statements(self) -> list[str]:
        """Those that precede the next statement, in its request."""
        statements = (_KEYS_OFF, self._is_keys_off_pending), (_BEGIN, self.is_begin_pending)
        return [statement for statement, is_pending in statements if is_pending]

    def _post(self, path: str, body: dict[str, Any]) -> bytes:
        """Sends the requests of the base class."""
        if self._pending_statements():
            list(self.execute_batch([], may_control_transaction=False))
        return self._send(path, json.dumps({**body, "baton": self._baton}, allow_nan=False))

    def _send(self, path: str, body: str) -> bytes:
        try:
            status, response = self.pool.post(path, body.encode(), self._headers())
            if status != 200:
                raise ProtocolError(_describe_http_error(status, response))
        except BaseException:
            self.is_broken = True
            raise
        return response
