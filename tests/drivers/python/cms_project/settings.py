"""Uses the cluster at DATABASE_URL, or else SQLite."""

import os

DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}}
if url := os.getenv("DATABASE_URL"):
    DATABASES["default"] = {"ENGINE": "ddb_backends.django", "NAME": url, "OPTIONS": {"transaction_mode": "IMMEDIATE"}}

INSTALLED_APPS = [
    *(f"django.contrib.{name}" for name in ("admin", "auth", "contenttypes", "messages", "sessions", "sites")),
    *("cms", "menus", "sekizai", "treebeard", "djangocms_text", "djangocms_versioning"),
]
MIDDLEWARE = [
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.contrib.auth.middleware.AuthenticationMiddleware",
    "django.contrib.messages.middleware.MessageMiddleware",
    "django.middleware.locale.LocaleMiddleware",
    "cms.middleware.user.CurrentUserMiddleware",
    "cms.middleware.page.CurrentPageMiddleware",
    "cms.middleware.toolbar.ToolbarMiddleware",
]
context_processors = [
    "django.contrib.auth.context_processors.auth",
    "django.contrib.messages.context_processors.messages",
    "django.template.context_processors.i18n",
    "django.template.context_processors.request",
    "cms.context_processors.cms_settings",
    "sekizai.context_processors.sekizai",
]
TEMPLATES = [
    {
        "BACKEND": "django.template.backends.django.DjangoTemplates",
        "DIRS": ["templates"],
        "APP_DIRS": True,
        "OPTIONS": {"context_processors": context_processors},
    }
]

ALLOWED_HOSTS = ["testserver"]
CACHES = {"default": {"BACKEND": "django.core.cache.backends.db.DatabaseCache", "LOCATION": "cache"}}
CMS_PERMISSION = True
CMS_TEMPLATES = [("page.html", "Page")]
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
DJANGOCMS_VERSIONING_ALLOW_DELETING_VERSIONS = True
LANGUAGE_CODE = "en"
LANGUAGES = [("en", "English")]
ROOT_URLCONF = "urls"
SECRET_KEY = "test"
SITE_ID = 1
STATIC_URL = "/static/"
