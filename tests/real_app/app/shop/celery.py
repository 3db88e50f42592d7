"""Creates the Celery application."""

from celery import Celery

app = Celery("shop", include=["shop.tasks"])
app.config_from_object("django.conf:settings", namespace="CELERY")
