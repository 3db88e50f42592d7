"""Creates the Celery application."""

from celery import Celery
from celery.signals import task_postrun
from django.conf import settings
from django_structlog.celery.steps import DjangoStructLogInitStep
from structlog.contextvars import clear_contextvars

app = Celery("shop", include=["shop.tasks"])
app.config_from_object("django.conf:settings", namespace="CELERY")
if settings.IS_PRODUCTION:
    app.steps["worker"].add(DjangoStructLogInitStep)


@task_postrun.connect
def forget_request(**_arguments: object) -> None:
    """End the context of a task. The pool `solo` receives the next task in the same thread."""
    clear_contextvars()
