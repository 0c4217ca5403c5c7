"""A JSON key from a subquery keeps its type within another document."""

from django.db.models import Case, Expression, Func, JSONField, OuterRef, Subquery, Value, When
from django.db.models.fields.json import KT
from django.db.models.functions import Coalesce, JSONArray, JSONObject
from django.test import TestCase

from .models import Setting

VALUES = [9, 10, 1.5, "a", "7", "[1]", [1], {"a": [None]}]


class KeyTest(TestCase):
    def setUp(self) -> None:
        Setting.objects.bulk_create(Setting(data={"key": value}) for value in VALUES)
        self.row = Setting.objects.filter(pk=OuterRef("pk"))
        self.key = Subquery(self.row.values("data__key"))

    def evaluate(self, expression: Expression) -> list[object]:
        return list(Setting.objects.order_by("pk").values_list(expression, flat=True))

    def test_key_keeps_its_type(self) -> None:
        for name, member in {
            "subquery": self.key,
            "two subqueries": self.row.values(inner=self.key),
            "fallback": Coalesce(self.row.values("data__missing"), self.key),
            "empty": Coalesce(self.row.none().values("data__key"), self.key),
            "case": Case(When(pk__isnull=False, then=self.key), default=JSONArray()),
            "union": self.row.values("data__key").union(self.row.values("data__key")),
        }.items():
            with self.subTest(name):
                self.assertEqual(self.evaluate(JSONArray(member)), [[value] for value in VALUES])

    def test_key_can_be_stored_in_a_document(self) -> None:
        Setting.objects.update(data=Func("data", Value("$.b"), self.key, function="JSON_SET", output_field=JSONField()))
        stored = Setting.objects.order_by("pk").values_list("data", flat=True)
        self.assertEqual(list(stored), [{"key": value, "b": value} for value in VALUES])

    def test_subquery_keeps_its_order(self) -> None:
        second = Setting.objects.values("data__key").order_by("data__key")[1:2]
        self.assertEqual(self.evaluate(JSONObject(second=second))[0], {"second": 9})

    def test_key_as_text_stays_text(self) -> None:
        self.assertEqual(self.evaluate(JSONArray(self.row.values(text=KT("data__key"))))[-1], ['{"a":[null]}'])
