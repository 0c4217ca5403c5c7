from django.db import Error, transaction
from django.http import JsonResponse
from django.urls import path

from .models import Order


def insert(item):
    return Order.objects.create(item=item).id


@transaction.atomic
def update(id, item):
    order = Order.objects.get(id=id)
    order.item = item
    order.save()


def delete(id):
    Order.objects.get(id=id).delete()


def view(request, write, **arguments):
    """An order that is missing answers with status 500, unlike an error of the database."""
    try:
        return JsonResponse({"id": write(**arguments)})
    except Error as error:
        return JsonResponse({"error": repr(error)})


urlpatterns = [
    path("insert/<item>", view, {"write": insert}),
    path("update/<int:id>/<item>", view, {"write": update}),
    path("delete/<int:id>", view, {"write": delete}),
]
