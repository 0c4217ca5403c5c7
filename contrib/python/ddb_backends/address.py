"""The addresses of nodes, whose paths may name a database: `https://db1:8080/db/shop/`."""

import os
import re
from contextlib import suppress
from ipaddress import ip_address

from turso_serverless.session import normalize_url
from urllib3.util import Url, parse_url

_DATABASE_PATH = re.compile(r"/db/([^/]+)")


def _parse_address(address: str) -> Url:
    with suppress(ValueError):
        url = parse_url(normalize_url(address.strip()))
        if url.scheme in ("http", "https") and url.host and not (url.auth or url.query or url.fragment):
            return url
    raise ValueError("each address must be a URL, such as https://db1:8080")


def database_name(path: str | None) -> str | None:
    """Returns the database that the path of an address names."""
    match = _DATABASE_PATH.match(path or "")
    return match[1] if match else None


def parse_addresses(addresses: str) -> list[Url]:
    """Returns the distinct URLs of a comma-separated list, without their last slashes."""
    urls = list(dict.fromkeys(map(_parse_address, addresses.split(","))))
    if len({url.scheme for url in urls}) > 1:
        raise ValueError("the addresses must not mix http:// and https://")
    if len({database_name(url.path) for url in urls}) > 1:
        raise ValueError("the addresses must all name the same database, or all name none")
    return urls


def is_loopback(url: Url) -> bool:
    """Whether an address names this machine in a way that needs no lookup."""
    if url.host == "localhost":
        return True
    with suppress(ValueError):
        return ip_address(str(url.host).strip("[]")).is_loopback
    return False


def check_private(addresses: str) -> None:
    """Refuses addresses at which the network could read a token, unless `DDB_INSECURE` is 1."""
    exposed = [url for url in parse_addresses(addresses) if url.scheme == "http" and not is_loopback(url)]
    if exposed and os.getenv("DDB_INSECURE") != "1":
        raise ValueError(
            f"the token would travel to {exposed[0]} unencrypted; use https://, or secure=true in SQLAlchemy's URL. "
            "If the network is protected otherwise, set DDB_INSECURE=1"
        )
