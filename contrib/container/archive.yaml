# Adds an archiver: docker compose -f compose.yaml -f archive.yaml up -d
# It needs DDB_ARCHIVE=s3://BUCKET/PATH, its credentials and a DDB_TOKEN with the right archive; see docs/backup.md.
services:
  archiver:
    image: ${DDB_IMAGE:-ddb}
    pull_policy: never
    command: [archive, run, "${DDB_ARCHIVE:?}"]
    environment:
      # For nodes without a cluster key, write http://.
      - DDB_ENDPOINTS=https://ddb1:8080,https://ddb2:8080,https://ddb3:8080
      - DDB_CA=/etc/ddb/cluster.crt
      - DDB_TOKEN
      - AWS_ACCESS_KEY_ID
      - AWS_SECRET_ACCESS_KEY
    # Another user than that of the nodes can read the certificate, but not the key.
    user: "65533:65533"
    volumes: ["keys:/etc/ddb:ro"]
    # It stops before the nodes, so that it can upload the rest.
    depends_on: [ddb1, ddb2, ddb3]
    restart: unless-stopped
    stop_grace_period: 90s
    # The image's check is for nodes. The cluster reports a late archive.
    healthcheck: {disable: true}
    mem_limit: 128m
    read_only: true
    cap_drop: [ALL]
