# Three nodes with a cluster key and logins, behind port 8080 of this machine. It takes both https:// and http://, so it is
# published on loopback only.
x-node: &node
  image: ${DDB_IMAGE:-ddb}
  # The image comes from `make image`; one of that name in a registry would be somebody else's.
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 90s
  # A node keeps to this limit, which also decides how large a transaction can be: see docs/containers.md.
  mem_limit: ${DDB_MEMORY_LIMIT:-1g}
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]

x-environment: &environment
  DDB_NODES: http://ddb1:8080,http://ddb2:8080,http://ddb3:8080
  # The first node that starts creates the key in the volume that they share.
  DDB_KEY_DIR: /etc/ddb
  # Time for the proxy to notice that a node is stopping.
  DDB_DRAIN_MS: "2000"
  # A named database needs neither of these: see docs/databases.md. An empty value means the default.
  # podman-compose 1.0 does not expand a variable with an empty default after ":-".
  DDB_IDLE_LOCK_MS: ${DDB_IDLE_LOCK_MS}
  # 1 does without the key and logins.
  DDB_INSECURE: ${DDB_INSECURE}

services:
  ddb1:
    <<: *node
    environment:
      <<: *environment
      DDB_NODE_ID: "1"
    volumes: ["data1:/var/lib/ddb", "keys:/etc/ddb"]
  ddb2:
    <<: *node
    environment:
      <<: *environment
      DDB_NODE_ID: "2"
    volumes: ["data2:/var/lib/ddb", "keys:/etc/ddb"]
  ddb3:
    <<: *node
    environment:
      <<: *environment
      DDB_NODE_ID: "3"
    volumes: ["data3:/var/lib/ddb", "keys:/etc/ddb"]
  proxy:
    image: ${HAPROXY_IMAGE:-haproxy:lts}
    restart: unless-stopped
    ports: ["127.0.0.1:${DDB_PORT:-8080}:8080"]
    volumes: ["./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro,z"]

volumes:
  data1:
  data2:
  data3:
  keys:
