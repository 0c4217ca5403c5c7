"""Creates and fills the tables, logs the users in, and prints their session keys."""

from argparse import ArgumentParser

from django.contrib.auth.models import User
from django.core.management import BaseCommand, call_command
from django.test import Client
from sqlbench.generate import Forum
from sqlbench.website.models import Comment, Post

USERS, COMMENTS, BATCH = 50, 4, 500


class Command(BaseCommand):
    def add_arguments(self, parser: ArgumentParser) -> None:
        parser.add_argument("count", type=int)

    def handle(self, count: int, **_: object) -> None:
        call_command("migrate", run_syncdb=True, verbosity=0)
        text = Forum(count).text
        users = User.objects.bulk_create(User(username=f"user{n}") for n in range(USERS))
        for first in range(0, count, BATCH):
            posts = Post.objects.bulk_create(
                Post(author=users[n % USERS], title=text(5), body=text(80), comment_count=COMMENTS)
                for n in range(first, min(first + BATCH, count))
            )
            Comment.objects.bulk_create(
                Comment(post=post, author=users[n % USERS], body=text(15)) for n, post in enumerate(posts * COMMENTS)
            )
        for user in users:
            client = Client()
            client.force_login(user)
            print(client.session.session_key)
