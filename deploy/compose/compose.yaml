# Ringmain with three Redis servers, at 127.0.0.1:6380 of this machine:
#   make image
#   docker load -i ringmain.tar
#   docker compose -f deploy/compose/compose.yaml up -d --wait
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

services:
  redis-a: *redis
  redis-b: *redis
  redis-c: *redis

  ringmain:
    image: ${RINGMAIN_IMAGE:-localhost/ringmain:latest}
    restart: unless-stopped
    depends_on: [redis-a, redis-b, redis-c]
    environment:
      REDIS_A: redis-a:6379
      REDIS_B: redis-b:6379
      REDIS_C: redis-c:6379
    configs:
      - source: ringmain
        target: /etc/ringmain/config.yaml
    # Only this machine can connect, because clients need no login.
    ports:
      - "127.0.0.1:6380:6380"
      - "127.0.0.1:9381:9381"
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

networks:
  clients:
  # Applications can only reach the servers through Ringmain.
  servers:
    internal: true

configs:
  ringmain:
    file: ./ringmain.yaml
