"""Configures Django and Celery from the environment."""

import os
from typing import Any

# The second release has a KeyError and an N+1 query.
HAS_BUGS = os.environ.get("SHOP_HAS_BUGS") == "1"
PRICES_URL = f"http://localhost:{os.environ['PRICES_PORT']}"
REDIS_URL = f"redis://localhost:{os.environ['REDIS_PORT']}"

SECRET_KEY = "only for tests"
ALLOWED_HOSTS = ["*"]
ROOT_URLCONF = "shop.urls"
TIME_ZONE = "UTC"
INSTALLED_APPS = [
    "django.contrib.auth",
    "django.contrib.contenttypes",
    "django.contrib.sessions",
    "shop",
]
MIDDLEWARE = [
    "django.middleware.security.SecurityMiddleware",
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.middleware.common.CommonMiddleware",
    "django.contrib.auth.middleware.AuthenticationMiddleware",
]
# The default takes a third of a second for each password.
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]

DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
# All tables are created from the models.
MIGRATION_MODULES = dict.fromkeys(["auth", "contenttypes", "sessions"])
DATABASES: dict[str, Any] = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "HOST": "localhost",
        "PORT": os.environ["POSTGRESQL_PORT"],
        "NAME": "shop",
        "USER": "shop",
        "CONN_MAX_AGE": None,
    }
}
CACHES: dict[str, Any] = {
    "default": {
        "BACKEND": "django.core.cache.backends.redis.RedisCache",
        "LOCATION": f"{REDIS_URL}/1",
    }
}

LOGGING = {
    "version": 1,
    "disable_existing_loggers": False,
    "handlers": {"console": {"class": "logging.StreamHandler"}},
    "root": {"handlers": ["console"], "level": "INFO"},
}

CELERY_BROKER_URL = f"{REDIS_URL}/0"
# Celery would remove the handler of OpenTelemetry.
CELERY_WORKER_HIJACK_ROOT_LOGGER = False

PRICES_TIMEOUT_S = 30

# The shop that gets broken has JSON logs with request ids, and timeouts.
IS_PRODUCTION = os.environ.get("SHOP_IS_PRODUCTION") == "1"
if IS_PRODUCTION:
    from shop.json_logging import FORMATTER

    INSTALLED_APPS.append("django_structlog")
    MIDDLEWARE.append("django_structlog.middlewares.RequestMiddleware")
    DJANGO_STRUCTLOG_CELERY_ENABLED = True
    DJANGO_STRUCTLOG_TRUST_UPSTREAM_REQUEST_ID = True
    LOGGING["formatters"] = {"json": FORMATTER}
    LOGGING["handlers"] = {"console": {"class": "logging.StreamHandler", "formatter": "json"}}

    PRICES_TIMEOUT_S = 3
    DATABASES["default"]["OPTIONS"] = {"options": "-c statement_timeout=3s"}
    # No broken connection may outlive a fault.
    DATABASES["default"]["CONN_HEALTH_CHECKS"] = True
    # The share of cached prices must not grow during a run.
    CACHES["default"]["TIMEOUT"] = 10
