"""Compiles the expressions that call Python on SQLite and have no hook in `DatabaseOperations`.

Replacing their `as_sqlite` methods instead would also change Django's own SQLite back end.
"""

import django
from django.core.exceptions import FieldError
from django.db import models
from django.db.models import functions
from django.db.models.expressions import CombinedExpression, DurationExpression, Expression, RawSQL, Ref
from django.db.models.fields.json import KeyTextTransform, KeyTransform
from django.db.models.functions.datetime import TruncBase
from django.db.models.sql import Query, compiler

from .dates import check_range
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
_JSON_BUILDERS = {"JSON_ARRAY", "JSON_GROUP_ARRAY", "JSON_GROUP_OBJECT", "JSON_OBJECT"}
_JSON_BUILDERS |= {"JSON_INSERT", "JSON_PATCH", "JSON_REMOVE", "JSON_REPLACE", "JSON_SET"}
_QUOTED_COLUMN = "ddb_quoted"
# These return one of their arguments.
_CHOICES = (functions.Coalesce, functions.Greatest, functions.Least, models.Case, models.When, models.Max, models.Min)


def _output_field(expression: Expression) -> models.Field | None:
    try:
        field = expression.output_field
    except (AttributeError, FieldError):
        return None
    return field.output_field if isinstance(field, models.GeneratedField) else field


def _is_time(expression: Expression) -> bool:
    """Whether the value is a date or a time, also after a scaled duration has moved it."""
    if field := _output_field(expression):
        return isinstance(field, (models.DateField, models.TimeField))
    if isinstance(expression, CombinedExpression):
        return expression.connector in ("+", "-") and _is_time(expression.lhs) != _is_time(expression.rhs)
    return isinstance(expression, _CHOICES) and any(map(_is_time, expression.get_source_expressions()))


def _is_untyped_difference(expression: Expression) -> bool:
    """Whether it subtracts two times, of which Django cannot type one. It would subtract their years."""
    if not isinstance(expression, CombinedExpression) or expression.connector != "-":
        return False
    terms = (expression.lhs, expression.rhs)
    return all(map(_is_time, terms)) and not all(map(_output_field, terms))


def _is_number(expression: Expression) -> bool:
    """Whether the value is a number or a duration. Django infers no type for a duration times a number."""
    if field := _output_field(expression):
        return isinstance(field, _NUMBERS)
    if isinstance(expression, CombinedExpression) and expression.connector not in ("+", "-"):
        return True
    sources = [source for source in expression.get_source_expressions() if source is not None]
    return _is_untyped_difference(expression) or (bool(sources) and all(map(_is_number, sources)))


def _has_untyped_duration(expression: CombinedExpression) -> bool:
    """Whether a term of a sum is a scaled duration. Django would add that to the year of a time."""
    return expression.connector in ("+", "-") and any(
        isinstance(_output_field(part), models.DurationField)
        for term in (expression.lhs, expression.rhs)
        if _output_field(term) is None and _is_number(term)
        for part in term.flatten()
    )


def _origins(expression: Expression) -> list[Expression]:
    """The expressions whose value this one passes on unchanged, or else itself."""
    if isinstance(expression, Query):
        sources = [*expression.select, *expression.annotation_select.values()]
        sources += [part for part in expression.combined_queries if part.selected]
    elif isinstance(expression, models.When):
        sources = [expression.result]
    elif isinstance(expression, (models.Max, models.Min)):
        sources = expression.source_expressions
    elif isinstance(expression, (*_CHOICES, models.ExpressionWrapper, Ref)) or type(expression) is models.Subquery:
        sources = expression.get_source_expressions()
    else:
        sources = []
    values = [source for source in sources if not isinstance(source, models.Value) or source.value is not None]
    return [origin for value in values for origin in _origins(value)] or [expression]


def _is_date(expression: Expression) -> bool:
    """Whether the value has no time of day, also after a duration has moved it."""
    field = _output_field(expression)
    if isinstance(field, models.DateField) and not isinstance(field, models.DateTimeField):
        return True
    if isinstance(expression, CombinedExpression):
        terms = (expression.lhs, expression.rhs)
        return any(map(_is_date, terms)) and any(map(_is_number, terms))
    return all(origin is not expression and _is_date(origin) for origin in _origins(expression))


def _nest(member: Expression) -> Expression:
    """A document from a subquery is plain text, which an outer document would quote."""
    computed = [origin for origin in _origins(member) if not _is_json_constant(origin)]
    if computed and all(origin is not member and _is_document(origin) for origin in computed):
        return _json_call("JSON", member)
    return _keep_json_type(member)


def _keep_json_type(value: Expression) -> Expression:
    """Passes the results of subqueries as JSON, because only they can tell the array `[1]` from the string "[1]"."""
    if not any(map(_may_be_document, _origins(value))):
        return value
    if isinstance(value, Query) or type(value) is models.Subquery:
        query = value if isinstance(value, Query) else value.query
        return _JSONSubquery(_add_quoted_column(query)) if _can_add_column(query) else value
    if isinstance(value, models.When):
        value = value.copy()
        value.result = _keep_json_type(value.result)
    elif isinstance(value, (*_CHOICES, models.ExpressionWrapper, functions.Cast, functions.NullIf)):
        value = value.copy()
        value.set_source_expressions([_keep_json_type(source) for source in value.get_source_expressions()])
    return value


class _JSONSubquery(models.Func):
    template = f"JSON_EXTRACT((SELECT {_QUOTED_COLUMN} FROM %(expressions)s), '$')"
    output_field = models.JSONField()
    empty_result_set_value = None


def _can_add_column(query: Query) -> bool:
    """INTERSECT and EXCEPT would compare the new column too, and `extra` has no expression to repeat."""
    is_plain = query.combinator in (None, "union") and not query.extra_select
    return is_plain and all(map(_can_add_column, query.combined_queries))


def _add_quoted_column(query: Query) -> Query:
    """Selects the value again as JSON. The first column stays, since the query may sort or group by it."""
    value = [*query.select, *query.annotation_select.values()][0]
    query = query.clone()
    # Django would replace a query that matches nothing by NULL, which cannot follow FROM.
    query.empty_result_set_value = NotImplemented
    for part in query.combined_queries:
        if query.selected and part.selected is None:
            part.set_values(list(query.selected))
    query.combined_queries = tuple(map(_add_quoted_column, query.combined_queries))
    query.annotations[_QUOTED_COLUMN] = _json_call("JSON_QUOTE", _nest(value))
    query.append_annotation_mask([_QUOTED_COLUMN])
    if query.selected:
        query.selected = {**query.selected, _QUOTED_COLUMN: _QUOTED_COLUMN}
    return query


def _json_call(function: str, argument: Expression) -> Expression:
    return models.Func(argument, function=function, output_field=models.JSONField())


def _is_json_constant(expression: Expression) -> bool:
    return isinstance(expression, models.Value) and isinstance(_output_field(expression), models.JSONField)


def _function_name(expression: Expression) -> str | None:
    if not isinstance(expression, models.Func):
        return None
    return str(expression.extra.get("function", expression.function)).upper()


def _is_document(expression: Expression) -> bool:
    return _function_name(expression) in {"JSON", *_JSON_BUILDERS}


def _may_be_document(expression: Expression) -> bool:
    if isinstance(expression, KeyTransform):
        return not isinstance(expression, KeyTextTransform)
    if isinstance(expression, (models.Func, RawSQL)) and isinstance(_output_field(expression), models.JSONField):
        return True
    return _is_document(expression) or _function_name(expression) == "JSON_EXTRACT"


def _may_be_date(expression: Expression) -> bool:
    """Whether the value may lack a time of day. Django calls a date plus a duration a datetime, but it stays a date."""
    return not all(isinstance(_output_field(part), (models.DateTimeField, *_NUMBERS)) for part in expression.flatten())


class SQLCompiler(compiler.SQLCompiler):
    def compile(self, node: Expression) -> Fragment:
        if _is_untyped_difference(node):
            return self._compose("(unix_micros({0}) - unix_micros({1}))", node.lhs, node.rhs)
        if isinstance(node, CombinedExpression) and _has_untyped_duration(node):
            node = DurationExpression(node.lhs, node.connector, node.rhs)
        if isinstance(node, DurationExpression):
            if node.connector in (node.ADD, node.SUB) and not _is_number(node.lhs):
                return self._shift(node.lhs, node.connector, node.rhs)
            if node.connector == node.ADD and not _is_number(node.rhs):
                return self._shift(node.rhs, node.connector, node.lhs)
        elif isinstance(node, CombinedExpression) and node.connector == node.BITXOR:
            return self._compose("(({0} | {1}) & ~({0} & {1}))", node.lhs, node.rhs)
        elif isinstance(node, (functions.Extract, TruncBase)) and _is_date(node.lhs):
            return self._compile_date_function(node)
        elif _function_name(node) in _JSON_BUILDERS:
            node = node.copy()
            node.source_expressions = [_nest(member) for member in node.source_expressions]
        elif isinstance(node, models.Func):
            for kind, arguments in _OVERRIDES.items():
                if isinstance(node, kind):
                    sql, params = models.Func.as_sqlite(node, self, self.connection, **arguments)
                    return sql, params
        sql, params = super().compile(node)
        return sql, params

    def _compile_date_function(self, node: functions.Extract | TruncBase) -> Fragment:
        """A date has no time zone. But an argument that is only declared a date may be a datetime, which has one."""
        without_zone = node.copy()
        without_zone.get_tzname = lambda: None
        of_date: Fragment = super().compile(without_zone)
        if all(map(_is_date, _origins(node.lhs))) or (of_datetime := super().compile(node)) == of_date:
            return of_date
        return compose("(CASE length({0}) WHEN 10 THEN {1} ELSE {2} END)", self.compile(node.lhs), of_date, of_datetime)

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
        if type(_output_field(time)) in (models.Field, type(None)):
            template = f"(CASE WHEN typeof({{0}}) IN ('integer', 'real') THEN {{0}} {sign} {{1}} ELSE {template} END)"
        return self._compose(check_range(template, f"{{0}} || ' {sign} ' || {{1}}"), time, duration)


class SQLInsertCompiler(compiler.SQLInsertCompiler, SQLCompiler):
    pass


class SQLDeleteCompiler(compiler.SQLDeleteCompiler, SQLCompiler):
    pass


class SQLUpdateCompiler(compiler.SQLUpdateCompiler, SQLCompiler):
    pass


class SQLAggregateCompiler(compiler.SQLAggregateCompiler, SQLCompiler):
    pass
