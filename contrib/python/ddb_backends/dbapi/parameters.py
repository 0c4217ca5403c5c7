"""Binds parameters as `sqlite3` does, and encodes them for Hrana."""

import math
import sqlite3
from base64 import b64encode
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from json.encoder import encode_basestring_ascii
from typing import Any, TypeGuard

from .errors import ProgrammingError
from .statement import Statement

Parameters = Sequence[Any] | Mapping[str, Any]


def _look_up(statement: Statement, parameters: Mapping[str, Any], number: int) -> object:
    name = statement.parameter_names.get(number)
    if name is None:
        raise ProgrammingError(f"Binding {number} has no name, but you supplied a dictionary.")
    try:
        return parameters[name if name in parameters else name[1:]]
    except LookupError:
        raise ProgrammingError(f"You did not supply a value for binding parameter {name}.") from None


def _has_labels(row: Any, statement: Statement) -> TypeGuard[Mapping[str, Any]]:  # noqa: ANN401
    """Whether a row has the names of all parameters. That of a data frame is neither a mapping nor a sequence."""
    if isinstance(row, Sequence) or not hasattr(row, "keys"):
        return False
    return sum(name[1:] in row for name in statement.parameter_names.values()) == statement.parameter_count


def _positional_values(statement: Statement, parameters: Parameters | None) -> Sequence[object]:
    if isinstance(parameters, (tuple, list)):
        return parameters
    if isinstance(parameters, Mapping) or _has_labels(parameters, statement):
        return [_look_up(statement, parameters, index + 1) for index in range(statement.parameter_count)]
    if parameters is None:
        return ()
    if isinstance(parameters, Iterable):
        return list(parameters)
    if hasattr(parameters, "__getitem__"):
        return [parameters[index] for index in range(len(parameters))]
    raise ProgrammingError("parameters are of unsupported type")


def _encode(number: int, parameter: object) -> str:
    value: Any = sqlite3.adapt(parameter, sqlite3.PrepareProtocol, parameter)
    if isinstance(value, str):
        return f'{{"type":"text","value":{encode_basestring_ascii(value)}}}'
    if isinstance(value, int):
        if not -(2**63) <= value < 2**63:
            raise OverflowError("Python int too large to convert to SQLite INTEGER")
        # Subclasses, such as bool and enumerations, print their names.
        return f'{{"type":"integer","value":"{int.__repr__(value)}"}}'
    if value is None or (isinstance(value, float) and math.isnan(value)):
        return '{"type":"null"}'
    if isinstance(value, float):
        if math.isinf(value):
            raise ValueError(f"Error binding parameter {number}: infinite values are not supported")
        return f'{{"type":"float","value":{float.__repr__(value)}}}'
    with suppress(TypeError):
        # NumPy's numbers and times are buffers without dimensions, and nobody means to store their bytes.
        buffer = memoryview(value)
        if getattr(value, "ndim", buffer.ndim):
            return f'{{"type":"blob","base64":"{b64encode(buffer.tobytes()).decode()}"}}'
    raise ProgrammingError(f"Error binding parameter {number}: type '{type(value).__name__}' is not supported")


def bind(statement: Statement, parameters: Parameters | None = (), *, want_rows: bool = True) -> str:
    """Returns the statement with its arguments as JSON, so that later changes of the values have no effect."""
    values = _positional_values(statement, parameters)
    if len(values) != statement.parameter_count:
        raise ProgrammingError(
            f"Incorrect number of bindings supplied. The current statement uses {statement.parameter_count}, "
            f"and there are {len(values)} supplied."
        )
    arguments = ",".join([_encode(number, value) for number, value in enumerate(values, 1)])
    option = "" if want_rows else ',"want_rows":false'
    return f'{{"sql":{encode_basestring_ascii(statement.sql)},"args":[{arguments}]{option}}}'
