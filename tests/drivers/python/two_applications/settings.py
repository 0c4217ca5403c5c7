import os

DATABASES = {
    "default": {
        "ENGINE": "ddb_backends.django",
        "NAME": os.environ["DATABASE_URL"],
        "PASSWORD": os.environ["DDB_TOKEN"],
        "OPTIONS": {"transaction_mode": "IMMEDIATE", "ca_file": os.environ["CA_FILE"]},
    }
}
ALLOWED_HOSTS = ["127.0.0.1"]
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
INSTALLED_APPS = ["django.contrib.auth", "django.contrib.contenttypes", "shop"]
ROOT_URLCONF = "shop.urls"
SECRET_KEY = "test"
