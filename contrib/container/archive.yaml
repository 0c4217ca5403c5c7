# Adds an archiver: docker compose -f compose.yaml -f archive.yaml up -d
# It needs DDB_ARCHIVE=s3://BUCKET/PATH and the credentials in the environment; see docs/backup.md.
services:
  archiver:
    image: ${DDB_IMAGE:-ddb}
    pull_policy: never
    command: [archive, run, "${DDB_ARCHIVE:?}"]
    environment:
      - DDB_ENDPOINTS=http://ddb1:8080,http://ddb2:8080,http://ddb3:8080
      - AWS_ACCESS_KEY_ID
      - AWS_SECRET_ACCESS_KEY
    # It stops before the nodes, so that it can upload the rest.
    depends_on: [ddb1, ddb2, ddb3]
    restart: unless-stopped
    stop_grace_period: 90s
    # The image's check is for nodes. The cluster reports a late archive.
    healthcheck: {disable: true}
    mem_limit: 128m
    read_only: true
    cap_drop: [ALL]
