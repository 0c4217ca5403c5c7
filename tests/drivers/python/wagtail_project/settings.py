"""The settings that `wagtail start website` writes, with the cluster at DATABASE_URL if that is set."""

import os

from website.settings.dev import *  # noqa: F403

DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}}
if url := os.getenv("DATABASE_URL"):
    DATABASES["default"] = {"ENGINE": "ddb_backends.django", "NAME": url, "OPTIONS": {"transaction_mode": "IMMEDIATE"}}
