"""Uses the cluster at DATABASE_URL, or else SQLite."""

import os

DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": os.getenv("SQLITE_FILE", ":memory:")}}
if url := os.getenv("DATABASE_URL"):
    DATABASES["default"] = {"ENGINE": "ddb_backends.django", "NAME": url, "TEST": {"NAME": os.getenv("TEST_URL")}}

DEBUG = True
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
INSTALLED_APPS = ["django.contrib.auth", "django.contrib.contenttypes", "library"]
SECRET_KEY = "test"
TIME_ZONE = "Europe/Berlin"
