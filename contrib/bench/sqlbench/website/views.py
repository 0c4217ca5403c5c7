"""The pages and their addresses. Each request also reads its session and its user."""

from django.core.paginator import Paginator
from django.db import transaction
from django.db.models import F
from django.http import HttpRequest, HttpResponse, JsonResponse
from django.shortcuts import get_object_or_404, render
from django.urls import path

from .models import Post


def list_posts(request: HttpRequest) -> HttpResponse:
    page = Paginator(Post.objects.select_related("author").order_by("-created"), 20).get_page(request.GET.get("page"))
    return render(request, "list.html", {"user": request.user, "page": page})


def show_post(request: HttpRequest, pk: int) -> HttpResponse:
    post = get_object_or_404(Post.objects.select_related("author"), pk=pk)
    comments = post.comments.select_related("author").order_by("-created")[:20]
    return render(request, "post.html", {"user": request.user, "post": post, "comments": comments})


def add_comment(request: HttpRequest, pk: int) -> HttpResponse:
    with transaction.atomic():
        comment = get_object_or_404(Post, pk=pk).comments.create(author=request.user, body=request.POST["body"])
        Post.objects.filter(pk=pk).update(comment_count=F("comment_count") + 1)
    return JsonResponse({"id": comment.pk}, status=201)


urlpatterns = [path("", list_posts), path("posts/<int:pk>", show_post), path("posts/<int:pk>/comments", add_comment)]
