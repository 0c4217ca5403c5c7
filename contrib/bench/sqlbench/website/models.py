"""The tables, besides Django's users and sessions."""

from django.db import models


class Post(models.Model):
    author = models.ForeignKey("auth.User", models.CASCADE)
    title = models.CharField(max_length=200)
    body = models.TextField()
    comment_count = models.PositiveIntegerField()
    created = models.DateTimeField(auto_now_add=True, db_index=True)


class Comment(models.Model):
    post = models.ForeignKey(Post, models.CASCADE, related_name="comments")
    author = models.ForeignKey("auth.User", models.CASCADE)
    body = models.TextField()
    created = models.DateTimeField(auto_now_add=True)
