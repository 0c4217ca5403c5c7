"""Compiles the expressions that call Python on SQLite and have no hook in `DatabaseOperations`.

Replacing their `as_sqlite` methods instead would also change Django's own SQLite back end.
"""

import django
from django.core.exceptions import FieldError
from django.db import models
from django.db.models import functions
from django.db.models.expressions import CombinedExpression, DurationExpression, Expression
from django.db.models.sql import compiler

from .fragment import Fragment, compose

_UUID4 = (
    "lower(hex(randomblob(6)) || '4' || substr(hex(randomblob(2)), 2)"
    " || substr('89ab', (random() & 3) + 1, 1) || substr(hex(randomblob(8)), 2))"
)
# Arguments for `as_sql`, by class. Django 5.2 lacks the last two classes.
_OVERRIDES = {
    functions.Cot: {"template": "(1 / tan(%(expressions)s))"},
    functions.Random: {"template": f"((random() & {2**53 - 1}) / {2**53}.0)"},
    getattr(functions, "UUID4", ()): {"template": _UUID4},
    getattr(models, "AnyValue", ()): {"function": "MIN"},
}
_NUMBERS = (models.DurationField, models.IntegerField, models.FloatField, models.DecimalField)


def _output_field(expression: Expression) -> models.Field | None:
    try:
        field = expression.output_field
    except (AttributeError, FieldError):
        return None
    return field.output_field if isinstance(field, models.GeneratedField) else field


def _may_be_date(expression: Expression) -> bool:
    """Whether the value may lack a time of day. Django calls a date plus a duration a datetime, but it stays a date."""
    return not all(isinstance(_output_field(part), (models.DateTimeField, *_NUMBERS)) for part in expression.flatten())


class SQLCompiler(compiler.SQLCompiler):
    def compile(self, node: Expression) -> Fragment:
        if isinstance(node, DurationExpression):
            if node.connector in (node.ADD, node.SUB) and not isinstance(_output_field(node.lhs), _NUMBERS):
                return self._shift(node.lhs, node.connector, node.rhs)
            if node.connector == node.ADD and not isinstance(_output_field(node.rhs), _NUMBERS):
                return self._shift(node.rhs, node.connector, node.lhs)
        elif isinstance(node, CombinedExpression) and node.connector == node.BITXOR:
            return self._compose("(({0} | {1}) & ~({0} & {1}))", node.lhs, node.rhs)
        elif isinstance(node, models.Func):
            for kind, arguments in _OVERRIDES.items():
                if isinstance(node, kind):
                    sql, params = models.Func.as_sqlite(node, self, self.connection, **arguments)
                    return sql, params
        sql, params = super().compile(node)
        return sql, params

    def _compose(self, template: str, *operands: Expression) -> Fragment:
        sql, params = compose(template, *map(self.compile, operands))
        # Callers expect the type that Django's own combined expressions return.
        return sql, list(params) if django.VERSION < (6, 0) else params

    def _shift(self, time: Expression, sign: str, duration: Expression) -> Fragment:
        """Adds or subtracts a duration. As in Python, a date moves by whole days."""
        template = f"timestamp_micros(unix_micros({{0}}) {sign} CAST({{1}} AS INTEGER))"
        if isinstance(_output_field(time), models.TimeField):
            template = f"substr({template}, 12)"
        elif _may_be_date(time):
            date = f"date(julianday({{0}}) {sign} floor({{1}} / 86400e6))"
            template = f"(CASE length({{0}}) WHEN 10 THEN {date} ELSE {template} END)"
        return self._compose(template, time, duration)


class SQLInsertCompiler(compiler.SQLInsertCompiler, SQLCompiler):
    pass


class SQLDeleteCompiler(compiler.SQLDeleteCompiler, SQLCompiler):
    pass


class SQLUpdateCompiler(compiler.SQLUpdateCompiler, SQLCompiler):
    pass


class SQLAggregateCompiler(compiler.SQLAggregateCompiler, SQLCompiler):
    pass
