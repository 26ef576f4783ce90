# SPDX-License-Identifier: MIT
# Two workers take turns, with nothing but a Redis URL:
#
#	REDIS_PASSWORD=SECRET docker compose up --build
include: [compose.redis.yaml]

services:
  worker:
    build:
      context: ../..
      dockerfile: examples/containers/Containerfile
      target: worker
    command: [redmutex, run, report, --, sh, -c, "echo start; sleep 2; echo end"]
    environment:
      REDMUTEX_URL: redis://:${REDIS_PASSWORD}@redis:6379
    deploy:
      replicas: 2
    depends_on:
      redis: {condition: service_healthy}
