"""Lists the routes of the shop."""

from django.urls import path

from shop import views

urlpatterns = [
    path("login/", views.sign_in),
    path("latest/", views.latest),
    path("products/<int:id>/", views.product),
    path("products/<int:id>/orders/", views.order),
    path("products/<int:id>/reviews/", views.review),
    path("quote/<int:id>/", views.quote),
]
