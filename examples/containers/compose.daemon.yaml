# SPDX-License-Identifier: MIT
# Two workers take turns through a daemon in its own container. Only the daemon knows Redis's password:
#
#	REDIS_PASSWORD=SECRET docker compose -f compose.daemon.yaml up --build
include: [compose.redis.yaml]

services:
  redmutexd:
    build:
      context: ../..
      dockerfile: examples/containers/Containerfile
      target: daemon
    environment:
      REDIS_URL: redis://:${REDIS_PASSWORD}@redis:6379
    volumes: ["locks:/run/redmutexd"]
    ulimits: {nofile: 65536}
    healthcheck:
      test: [CMD, redmutex, ping]
      interval: 2s
      retries: 30
    restart: unless-stopped
    depends_on:
      redis: {condition: service_healthy}

  worker:
    build:
      context: ../..
      dockerfile: examples/containers/Containerfile
      target: worker
    command: [redmutex, run, report, --, sh, -c, "echo start; sleep 2; echo end"]
    group_add: ["7007"]
    volumes: ["locks:/run/redmutexd:ro"]
    deploy:
      replicas: 2
    depends_on:
      redmutexd: {condition: service_healthy}

volumes:
  locks:
