"""Defines the task of the worker."""

import logging

from openai import OpenAI

from shop.celery import app
from shop.models import Review

log = logging.getLogger(__name__)
client = OpenAI()


@app.task
def summarize_review(review_id: int) -> None:
    """Ask the model for the summary of a review, and save it."""
    review = Review.objects.get(id=review_id)
    completion = client.chat.completions.create(
        model="gpt-4o-mini",
        temperature=0.2,
        messages=[
            {"role": "system", "content": "Summarize the review of a customer in one sentence."},
            {"role": "user", "content": review.text},
        ],
    )
    review.summary = completion.choices[0].message.content
    review.save(update_fields=["summary"])
    log.info("review %d summarized", review_id)
