"""`manage.py dbshell`."""

import os
from collections.abc import Mapping, Sequence
from typing import Any

from django.db.backends.base.client import BaseDatabaseClient

from ..address import database_name, parse_addresses


class DatabaseClient(BaseDatabaseClient):
    executable_name = "ddb"

    @classmethod
    def settings_to_cmd_args_env(
        cls, settings_dict: Mapping[str, Any], parameters: Sequence[str]
    ) -> tuple[list[str], dict[str, str] | None]:
        endpoints = ",".join(address.strip() for address in str(settings_dict["NAME"]).split(","))
        arguments = [cls.executable_name, "shell", "--sqlite-types=exact", f"--endpoints={endpoints}"]
        ca_file = settings_dict["OPTIONS"].get("ca_file") or os.getenv("SSL_CERT_FILE")
        if ca_file and endpoints.startswith("https:"):
            arguments.append(f"--ca={ca_file}")
        # The caller's own DDB_DATABASE would open another database than Django's.
        variables = {"DDB_DATABASE": database_name(parse_addresses(endpoints)[0].path) or "default"}
        if token := settings_dict["PASSWORD"]:
            variables["DDB_TOKEN"] = token
        return [*arguments, *parameters], variables
