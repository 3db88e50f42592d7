"""A shop on Django and Celery. It has no code that makes spans."""
