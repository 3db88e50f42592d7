"""Answers the requests of customers."""

import logging

import requests
from django.conf import settings
from django.contrib.auth import authenticate, login
from django.contrib.auth.decorators import login_required
from django.core.cache import cache
from django.db import transaction
from django.db.models import F
from django.http import HttpRequest, JsonResponse
from django.shortcuts import get_object_or_404
from structlog.contextvars import get_contextvars

from shop.models import Order, Product, Review
from shop.tasks import summarize_review

LATEST_PRODUCTS = 40

log = logging.getLogger(__name__)


def sign_in(request: HttpRequest) -> JsonResponse:
    """Start a session."""
    user = authenticate(username=request.POST["name"], password=request.POST["password"])
    login(request, user)
    log.info("customer %s signed in", user.username)
    return JsonResponse({"name": user.username})


@login_required
def latest(request: HttpRequest) -> JsonResponse:
    """List the newest products. With the bug, each category needs its own query."""
    products = Product.objects.order_by("-id")
    if not settings.HAS_BUGS:
        products = products.select_related("category")
    rows = [[item.name, item.category.name] for item in products[:LATEST_PRODUCTS]]
    return JsonResponse({"products": rows})


def product(request: HttpRequest, id: int) -> JsonResponse:
    """Show a product with its cached price."""
    item = get_object_or_404(Product, id=id)
    price = cache.get(f"price:{id}")
    if price is None:
        price = _fetch_price(id)
        cache.set(f"price:{id}", price)
    return JsonResponse({"name": item.name, "reviews": item.review_set.count(), **price})


@login_required
def quote(request: HttpRequest, id: int) -> JsonResponse:
    """Compute the current price. With the bug, a product without a discount raises KeyError."""
    item = get_object_or_404(Product, id=id)
    price = _fetch_price(id)
    discount = price["discount"] if settings.HAS_BUGS else price.get("discount", 0)
    log.info("quoted product %d for %s", id, request.user.username)
    return JsonResponse({"name": item.name, "cents": price["cents"] - discount})


@login_required
def order(request: HttpRequest, id: int) -> JsonResponse:
    """Buy a product."""
    cents = _fetch_price(id)["cents"]
    with transaction.atomic():
        Product.objects.filter(id=id).update(stock=F("stock") - 1)
        placed = Order.objects.create(customer=request.user, product_id=id, cents=cents)
    log.info("order %d placed", placed.id, extra={"product": id, "cents": cents})
    return JsonResponse({"order": placed.id}, status=201)


@login_required
def review(request: HttpRequest, id: int) -> JsonResponse:
    """Save a review, and ask the worker for its summary."""
    saved = Review.objects.create(product_id=id, text=request.POST["text"])
    summarize_review.delay(saved.id)
    log.info("review %d queued", saved.id)
    return JsonResponse({"review": saved.id}, status=202)


def _fetch_price(product_id: int) -> dict[str, int]:
    url = f"{settings.PRICES_URL}/products/{product_id}"
    # `requests` leaves out a header without a value.
    headers = {"X-Request-Id": get_contextvars().get("request_id")}
    timeout_s = settings.PRICES_TIMEOUT_S
    response = requests.get(url, params={"currency": "USD"}, headers=headers, timeout=timeout_s)
    response.raise_for_status()
    price: dict[str, int] = response.json()
    return price
