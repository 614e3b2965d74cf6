# Three proxies with three Redis servers. If a server fails, the other two take over its keys:
#   make image
#   docker load -i ringmain.tar
#   docker compose -f deploy/fleet/compose/compose.yaml up -d --wait
#   docker compose -f deploy/fleet/compose/compose.yaml kill redis-b
# Clients on this machine can use any of the proxies: the ports are 6380, 6381 and 6382 of 127.0.0.1.
name: ringmain-fleet

x-redis: &redis
  image: docker.io/library/redis:7.2-alpine
  # A cache: it evicts keys when it is full, and loses all data when it stops. It frees large keys in the background.
  command: [redis-server, --save, "", --appendonly, "no", --maxmemory, 64mb, --maxmemory-policy, allkeys-lru,
    --lazyfree-lazy-eviction, "yes", --lazyfree-lazy-expire, "yes", --lazyfree-lazy-server-del, "yes",
    --lazyfree-lazy-user-del, "yes", --lazyfree-lazy-user-flush, "yes"]
  restart: unless-stopped
  mem_limit: 128m
  networks: [servers]
  healthcheck:
    test: [CMD, redis-cli, ping]
    interval: 5s
    timeout: 2s
    retries: 5

x-ringmain: &ringmain
  image: ${RINGMAIN_IMAGE:-localhost/ringmain:latest}
  restart: unless-stopped
  depends_on: [redis-a, redis-b, redis-c]
  configs:
    - source: ringmain
      target: /etc/ringmain/config.yaml
  networks: [clients, servers]
  healthcheck:
    test: [CMD, /ringmain, probe, ready, --config, /etc/ringmain/config.yaml]
    interval: 5s
    timeout: 3s
    retries: 3
    start_period: 5s
  mem_limit: 256m
  read_only: true
  user: "65532:65532"
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 30s

services:
  redis-a: *redis
  redis-b: *redis
  redis-c: *redis

  # The proxies differ in their names, their volumes, and their ports on this machine.
  ringmain-1:
    <<: *ringmain
    environment: {MEMBER: ringmain-1}
    volumes: ["data-1:/data"]
    ports: ["127.0.0.1:6380:6380"]
  ringmain-2:
    <<: *ringmain
    environment: {MEMBER: ringmain-2}
    volumes: ["data-2:/data"]
    ports: ["127.0.0.1:6381:6380"]
  ringmain-3:
    <<: *ringmain
    environment: {MEMBER: ringmain-3}
    volumes: ["data-3:/data"]
    ports: ["127.0.0.1:6382:6380"]

networks:
  clients:
  # Applications can only reach the servers through Ringmain.
  servers:
    internal: true

volumes:
  data-1:
  data-2:
  data-3:

configs:
  ringmain:
    file: ./ringmain.yaml
