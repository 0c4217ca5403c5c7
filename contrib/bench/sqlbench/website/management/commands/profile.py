"""Saves a profile of the CPU time for 200 requests, in the mix of application.lua."""

import cProfile
import time
from argparse import ArgumentParser

from django.contrib.auth.models import User
from django.core.management import BaseCommand
from django.test import Client
from sqlbench.website.models import Post


def visit(client: Client, post: int) -> None:
    for page in 4 * ["/"] + 5 * [f"/posts/{post}"]:
        assert client.get(page).status_code == 200
    assert client.post(f"/posts/{post}/comments", {"body": "Thanks"}).status_code == 201


class Command(BaseCommand):
    def add_arguments(self, parser: ArgumentParser) -> None:
        parser.add_argument("file")

    def handle(self, file: str, **_: object) -> None:
        client = Client()
        client.force_login(User.objects.first())
        visit(client, 1)
        with cProfile.Profile(time.process_time) as profile:
            for post in Post.objects.all()[:20]:
                visit(client, post.pk)
        profile.dump_stats(file)
