# Three doozer nodes on one machine, with a backup. See docs/operations/containers.md.
#   export CLUSTER_SECRET=$(openssl rand -hex 24)    # keep it: every later command needs it
#   docker compose build
#   docker compose run --rm init-backup             # once
#   docker compose up --detach --wait
name: doozer

x-node: &node
  image: doozer:0.12.0
  pull_policy: never
  restart: unless-stopped
  # On SIGTERM, a node transfers leadership and completes accepted requests within 9 seconds.
  stop_grace_period: 30s
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges:true]
  ulimits:
    nofile: 65536

x-environment: &environment
  DOOZERD_CLUSTER: prod
  DOOZERD_SEED: doozer-1,doozer-2,doozer-3
  DOOZERD_MIN_VOTERS: "3"
  # For etcd clients in other containers, at doozer-1:2379 and so on:
  # DOOZERD_ETCD: ":2379"
  DOOZERD_BACKUP: /backup
  DOOZERD_SECRET: ${CLUSTER_SECRET:?set CLUSTER_SECRET to the secret of the cluster}
  # For "docker compose exec doozer-1 doozer ...".
  DOOZER_URI: doozer:?ca=127.0.0.1&sk=${CLUSTER_SECRET}

services:
  doozer-1:
    <<: *node
    build:
      context: ../../..
      dockerfile: docs/operations/deploy/Containerfile
    environment:
      <<: *environment
      DOOZERD_ADVERTISE: doozer-1
    ports: ["127.0.0.1:8046:8046"]
    volumes: ["data-1:/data", "backup:/backup"]

  doozer-2:
    <<: *node
    environment:
      <<: *environment
      DOOZERD_ADVERTISE: doozer-2
    ports: ["127.0.0.1:8047:8046"]
    volumes: ["data-2:/data", "backup:/backup"]

  doozer-3:
    <<: *node
    environment:
      <<: *environment
      DOOZERD_ADVERTISE: doozer-3
    ports: ["127.0.0.1:8048:8046"]
    volumes: ["data-3:/data", "backup:/backup"]

  # Not part of "up", so that a missing backup volume is never mistaken for an empty backup.
  init-backup:
    image: doozer:0.12.0
    pull_policy: never
    profiles: [setup]
    entrypoint: [doozer, backup, init, /backup]
    volumes: ["backup:/backup"]

volumes:
  data-1:
  data-2:
  data-3:
  backup:
