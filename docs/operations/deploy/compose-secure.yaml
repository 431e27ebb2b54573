# Three doozer nodes on one machine, from the file that "doozer init" writes. See docs/operations/containers.md.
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
  secrets: [doozerd.yaml]

x-environment: &environment
  DOOZERD_CONFIG: /run/secrets/doozerd.yaml
  # For "docker compose exec doozer-1 doozer ...". prod.env sets both.
  DOOZER_URI: ${DOOZER_URI:-}
  DOOZER_BACKUP_SECRET: ${DOOZER_BACKUP_SECRET:-}

services:
  doozer-1:
    <<: *node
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

secrets:
  # Compose keeps the owner and mode of the file, so user 1000 must own it.
  doozerd.yaml:
    file: prod.yaml

volumes:
  data-1:
  data-2:
  data-3:
  backup:
