# Two applications, each with a sidecar. They share a cache that reroutes, and keep locks and counters on a quorum:
#   make image
#   docker load -i ringmain.tar
#   docker compose -f deploy/compose/compose.yaml up -d --wait
#   docker compose -f deploy/compose/compose.yaml kill redis-b quorum-b
#   docker compose -f deploy/compose/compose.yaml logs app-1 app-2
# Clients on this machine reach the first sidecar at 127.0.0.1:6380.
name: ringmain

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

x-quorum: &quorum
  <<: *redis
  # It writes each change to its volume before it answers, and evicts nothing.
  command: [redis-server, --save, "", --appendonly, "yes", --appendfsync, always, --no-appendfsync-on-rewrite, "no",
    --maxmemory, 64mb, --maxmemory-policy, noeviction]
  mem_limit: 192m

x-ringmain: &ringmain
  image: ${RINGMAIN_IMAGE:-localhost/ringmain:latest}
  environment:
    REDIS_A: redis-a:6379
    REDIS_B: redis-b:6379
    REDIS_C: redis-c:6379
  configs:
    - source: ringmain
      target: /etc/ringmain/config.yaml
  mem_limit: 256m
  read_only: true
  user: "65532:65532"
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-sidecar: &sidecar
  <<: *ringmain
  restart: unless-stopped
  # It does not wait for the cache, so a dead cache keeps no application from starting.
  depends_on:
    quorum-init: {condition: service_completed_successfully}
  networks: [clients, servers]
  healthcheck:
    test: [CMD, /ringmain, probe, ready, --config, /etc/ringmain/config.yaml]
    interval: 5s
    timeout: 3s
    retries: 3
    start_period: 30s
  stop_grace_period: 30s

# Replace this with your application. Whichever of the two gets the lock draws the next number.
x-application: &application
  image: docker.io/library/redis:7.2-alpine
  command:
    - sh
    - -c
    - |
      redis() { redis-cli -u "$$REDIS_URL" "$$@"; }
      while sleep 1; do
        token=$$(cat /proc/sys/kernel/random/uuid)
        [ "$$(redis SET lock:invoice "$$token" NX PX 10000)" = OK ] || continue
        number=$$(redis INCR counter:invoices)
        echo "invoice $$number, cached: $$(redis SET "invoice:$$number" sent EX 60)"
        redis DELEX lock:invoice IFEQ "$$token" >/dev/null
      done
  init: true
  restart: unless-stopped
  networks: [clients]

services:
  redis-a: *redis
  redis-b: *redis
  redis-c: *redis

  quorum-a: {<<: *quorum, volumes: ["quorum-a:/data"]}
  quorum-b: {<<: *quorum, volumes: ["quorum-b:/data"]}
  quorum-c: {<<: *quorum, volumes: ["quorum-c:/data"]}

  # Initialises the quorum once, and records that in a volume of its own. If most servers are empty later, it fails, because numbers
  # would come twice. To start over all the same, stop the sidecars, and run: docker compose run --rm quorum-init quorum init safe
  quorum-init:
    <<: *ringmain
    command: [quorum, init, --at-once, --wait, 1m, --record, /data/initialised, --config, /etc/ringmain/config.yaml]
    depends_on: [quorum-a, quorum-b, quorum-c]
    volumes: ["quorum-record:/data"]
    networks: [servers]
    healthcheck: {disable: true}

  ringmain:
    <<: *sidecar
    # Only this machine can connect, because clients need no login.
    ports:
      - "127.0.0.1:6380:6380"
      - "127.0.0.1:9381:9381"
  app-1:
    <<: *application
    environment: {REDIS_URL: "redis://ringmain:6380"}
    depends_on:
      ringmain: {condition: service_healthy}

  ringmain-2: *sidecar
  app-2:
    <<: *application
    environment: {REDIS_URL: "redis://ringmain-2:6380"}
    depends_on:
      ringmain-2: {condition: service_healthy}

volumes:
  quorum-a:
  quorum-b:
  quorum-c:
  quorum-record:

networks:
  clients:
  # Applications can only reach the servers through Ringmain.
  servers:
    internal: true

configs:
  ringmain:
    file: ./ringmain.yaml
