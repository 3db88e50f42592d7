"""Creates the tables, the products and the customers."""

import django
from django.apps import apps
from django.core.management import call_command

CATEGORIES = ["Kitchen", "Garden", "Office", "Toys", "Tools"]
CUSTOMERS = ["ada", "grace", "linus"]
PRODUCTS = 50


def main() -> None:
    """Fill an empty database."""
    django.setup()
    call_command("migrate", run_syncdb=True)
    for name in CUSTOMERS:
        apps.get_model("auth.User").objects.create_user(name, password=name)
    categories = [apps.get_model("shop.Category").objects.create(name=name) for name in CATEGORIES]
    for number in range(1, PRODUCTS + 1):
        category = categories[number % len(categories)]
        category.product_set.create(name=f"{category.name} set {number}", stock=1000)


if __name__ == "__main__":
    main()
