"""Creates the application for Gunicorn."""

from importlib import import_module

from django.core.wsgi import get_wsgi_application

application = get_wsgi_application()
# Otherwise the first request would wait for the imports of the views.
import_module("shop.urls")
