"""Defines the tables of the shop."""

from django.conf import settings
from django.db import models


class Category(models.Model):
    """A group of products."""

    name = models.CharField(max_length=100)


class Product(models.Model):
    """An article for sale."""

    name = models.CharField(max_length=100)
    category = models.ForeignKey(Category, models.CASCADE)
    stock = models.IntegerField()


class Order(models.Model):
    """The purchase of one product."""

    customer = models.ForeignKey(settings.AUTH_USER_MODEL, models.CASCADE)
    product = models.ForeignKey(Product, models.CASCADE)
    cents = models.IntegerField()


class Review(models.Model):
    """A customer's text about a product, and the model's summary of it."""

    product = models.ForeignKey(Product, models.CASCADE)
    text = models.TextField()
    summary = models.TextField(default="")
