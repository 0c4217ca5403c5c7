from django.http import JsonResponse
from django.urls import path

from .models import Entry


def entries(request):
    if request.method == "POST":
        Entry.objects.create(title=request.body.decode())
    return JsonResponse({"count": Entry.objects.count(), "last": Entry.objects.latest("id").title})


urlpatterns = [path("", entries)]
