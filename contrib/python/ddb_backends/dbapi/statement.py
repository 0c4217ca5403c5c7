"""What `sqlite3` learns by preparing a statement. Here it is read from the text, which saves a request."""

import re
import sqlite3
from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache
from itertools import pairwise

from .errors import ProgrammingError

DML = frozenset({"INSERT", "REPLACE", "UPDATE", "DELETE"})
QUERIES = frozenset({"SELECT", "VALUES"})

_MAX_CACHED_LENGTH = 16_384
_COMMENT = r"--[^\n]*|/\*.*?(?:\*/|\Z)"
_QUOTED = r"""'[^']*'?|"[^"]*"?|`[^`]*`?|\[[^\]]*\]?"""
_LETTER = r"[\w$\x80-\U0010ffff]"
_TOKEN = re.compile(rf"{_COMMENT}|\ufeff|({_QUOTED}|{_LETTER}+|\S)", re.DOTALL)
_PARAMETER_OR_END = re.compile(rf"{_COMMENT}|{_QUOTED}|(;|\?[0-9]*|(?:[:@#]|\$(?<!{_LETTER}\$)){_LETTER}+)", re.DOTALL)


@dataclass(frozen=True)
class Statement:
    sql: str
    # The first word in upper case, and the first one after a `WITH` clause.
    keyword: str
    verb: str
    parameter_count: int
    # The names of the parameters with their prefixes, by their numbers.
    parameter_names: dict[int, str]

    @property
    def may_control_transaction(self) -> bool:
        """Queries and writes of rows never do: a transaction that they lose lasts until `ROLLBACK`."""
        return self.verb not in QUERIES and self.verb not in DML

    @property
    def is_deferred_begin(self) -> bool:
        return self.keyword == "BEGIN" and list(_tokens(self.sql)) in (["BEGIN"], ["BEGIN", "DEFERRED"])


def _tokens(sql: str, start: int = 0) -> Iterator[str]:
    """Yields tokens in upper case, without comments and semicolons."""
    return (match[1].upper() for match in _TOKEN.finditer(sql, start) if match[1] not in (None, ";"))


def _verb_after_with(sql: str) -> str:
    depth = 0
    for token, following in pairwise(_tokens(sql)):
        depth += (token == "(") - (token == ")")
        if token == ")" and depth == 0 and following not in (",", "AS"):
            return following
    return ""


def _parse(sql: str) -> Statement:
    if "\0" in sql:
        raise ProgrammingError("the query contains a null character")
    keyword = next(_tokens(sql), "")
    count = 0
    numbers: dict[str, int] = {}
    for match in _PARAMETER_OR_END.finditer(sql):
        token = match[1]
        if token == "?":
            count += 1
        elif token == ";":
            head = sql[: match.end()]
            # The body of a trigger has semicolons too.
            if any(_tokens(head)) and sqlite3.complete_statement(head.encode(errors="replace").decode()):
                if any(_tokens(sql, match.end())):
                    raise ProgrammingError("You can only execute one statement at a time.")
                sql = head
                break
        elif token:
            number = int(token[1:]) if token[0] == "?" else count + 1
            count = max(count, numbers.setdefault(token, number))
    verb = _verb_after_with(sql) if keyword == "WITH" else keyword
    names = {number: name for name, number in reversed(numbers.items())}
    return Statement(sql, keyword, verb, count, names)


_parse_cached = lru_cache(maxsize=512)(_parse)


def prepare(sql: str) -> Statement:
    if not isinstance(sql, str):
        raise TypeError(f"the statement must be str, not {type(sql).__name__}")
    return _parse_cached(sql) if len(sql) <= _MAX_CACHED_LENGTH else _parse(sql)


def called_functions(sql: str) -> Iterator[str]:
    """Yields the names of the functions and collations in a text, in upper case, and some keywords besides."""
    previous = ""
    for token, following in pairwise([*_tokens(sql), ""]):
        is_call = following == "(" and previous not in ("INTO", "TABLE", "EXISTS", "REFERENCES")
        if is_call or previous == "COLLATE" or token in ("GLOB", "LIKE", "MATCH", "REGEXP"):
            yield token.strip("\"'`[]")
        previous = token
