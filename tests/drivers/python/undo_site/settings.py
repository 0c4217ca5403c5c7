import os

DATABASES = {
    "default": {
        "ENGINE": "ddb_backends.django",
        "NAME": os.environ["DDB_ENDPOINTS"],
        "OPTIONS": {"transaction_mode": "IMMEDIATE"},
    }
}
ALLOWED_HOSTS = ["127.0.0.1"]
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
INSTALLED_APPS = ["shop"]
ROOT_URLCONF = "shop.urls"
SECRET_KEY = "test"
