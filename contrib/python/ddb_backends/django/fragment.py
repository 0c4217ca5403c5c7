"""Composes pieces of SQL together with their parameters."""

from collections.abc import Sequence
from string import Formatter

Fragment = tuple[str, Sequence[object]]


def compose(template: str, *fragments: Fragment) -> Fragment:
    """Replaces `{0}`, `{1}` and so on. A fragment's parameters are repeated as often as its SQL is."""
    used = [fragments[int(field)] for _, field, _, _ in Formatter().parse(template) if field]
    return template.format(*(sql for sql, _ in fragments)), tuple(value for _, params in used for value in params)


def parameter(value: object) -> Fragment:
    return "%s", (value,)
