from datetime import timedelta

from django.db import models
from django.db.models.functions import ExtractIsoWeekDay, ExtractYear, TruncQuarter


class Event(models.Model):
    title = models.CharField(max_length=20, unique_for_date="at", default="a")
    at = models.DateTimeField(null=True)
    day = models.DateField(null=True)
    time = models.TimeField(null=True)
    length = models.DurationField(default=timedelta())
    public = models.BooleanField(default=True)
    year = models.GeneratedField(expression=ExtractYear("day"), output_field=models.IntegerField(), db_persist=True)

    class Meta:
        indexes = [models.Index(TruncQuarter("day"), ExtractIsoWeekDay("day"), name="by_quarter")]


class Setting(models.Model):
    data = models.JSONField()
