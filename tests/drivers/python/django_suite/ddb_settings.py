"""Settings for Django's own test suite."""

import os

import django

DATABASES = {
    alias: {"ENGINE": "ddb_backends.django", "NAME": url, "TEST": {"NAME": url}, "OPTIONS": {"node_timeout": 600}}
    for alias, url in {"default": os.environ["DATABASE_URL"], "other": os.environ["OTHER_URL"]}.items()
}
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]
SECRET_KEY = "test"
TEST_RUNNER = "ddb_runner.Runner"
USE_TZ = False
if django.VERSION < (6, 0):
    DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
