# For data that must survive: a primary, a replica and Ringmain, at 127.0.0.1:6380 of this machine.
#   make image
#   docker load -i ringmain.tar
#   cd deploy/compose/durable
#   docker compose up -d --wait
#   docker compose exec ringmain /ringmain status
name: ringmain-durable

x-redis: &redis
  image: docker.io/library/redis:7.2-alpine
  # No replicaof: Ringmain gives the servers their roles. A full server refuses writes. Large keys are freed in the background.
  # With timestamps, a flush can be undone. The backlog spares the replica a full copy after a short interruption.
  command: [redis-server, --save, "", --appendonly, "yes", --maxmemory, 256mb, --maxmemory-policy, noeviction,
    --aof-timestamp-enabled, "yes", --repl-backlog-size, 16mb, --repl-diskless-sync-delay, "0",
    --client-output-buffer-limit, replica, 256mb, "0", "0", --lazyfree-lazy-expire, "yes", --lazyfree-lazy-server-del, "yes",
    --lazyfree-lazy-user-del, "yes", --lazyfree-lazy-user-flush, "yes", --replica-lazy-flush, "yes"]
  restart: unless-stopped
  # 1.25 * (2 * maxmemory + the replica's buffer). While the replica gets a full copy, writes can duplicate all data that the server
  # shares with its fork, and also wait in that buffer.
  mem_limit: 960m
  # A server that has just got its copy refuses to stop before it has written its file. Docker would kill it after 10 s, and cannot
  # tell whether it makes progress. This is ample for 256mb: raise it with maxmemory.
  stop_grace_period: 5m
  networks: [servers]
  healthcheck:
    test: [CMD, redis-cli, ping]
    interval: 5s
    timeout: 2s
    retries: 5

services:
  redis-a:
    <<: *redis
    volumes: ["redis-a:/data"]
  redis-b:
    <<: *redis
    volumes: ["redis-b:/data"]

  ringmain:
    image: ${RINGMAIN_IMAGE:-localhost/ringmain:latest}
    restart: unless-stopped
    depends_on: [redis-a, redis-b]
    environment:
      # One node: its first primary, and a replica. This need not change after a failover.
      RINGMAIN_NODES: redis-a:6379+redis-b:6379
      RINGMAIN_DATA: /data
      RINGMAIN_LISTEN: ":6380"
      # For a login, set RINGMAIN_CLIENT_PASSWORD instead.
      RINGMAIN_ALLOW_OPEN: "true"
    volumes: ["ringmain:/data"]
    # Only this machine can connect, because clients need no login.
    ports: ["127.0.0.1:6380:6380"]
    networks: [clients, servers]
    healthcheck:
      test: [CMD, /ringmain, probe, ready]
      interval: 5s
      timeout: 3s
      retries: 3
      start_period: 5s
    mem_limit: 1g
    read_only: true
    user: "65532:65532"
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    # More than drain.timeout.
    stop_grace_period: 40s

networks:
  clients:
  # Applications can only reach the servers through Ringmain.
  servers:
    internal: true

volumes:
  redis-a:
  redis-b:
  ringmain:
