"""The Django database engine `ddb_backends.django`."""
