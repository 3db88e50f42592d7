"""A shop on Django and Celery. It has no code for OpenTelemetry."""
