"""Queues summaries faster than the worker writes them, as a careless batch job does."""

import time

from shop.celery import app

# The mock of the model alone takes 0.15 seconds for a task.
INTERVAL_S = 0.11


def main() -> None:
    """Ask for the summary of the first review again and again, until the process is stopped."""
    print("started", flush=True)
    while True:
        app.send_task("shop.tasks.summarize_review", args=[1])
        time.sleep(INTERVAL_S)


if __name__ == "__main__":
    main()
