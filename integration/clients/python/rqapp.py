"""An application on rq, with two queues; see jobs_kit_test.go. Every other job depends on one in the other queue."""

import os

import jobs

if jobs.configure() == "work":
    jobs.become("rq.cli", "worker", "--quiet", "--url", os.environ["REDIS_URL"], "high", "default")

import redis
import rq

connection = redis.Redis.from_url(os.environ["REDIS_URL"])
high, default = rq.Queue("high", connection=connection), rq.Queue(connection=connection)


def enqueue(number):
    default.enqueue(jobs.run, number, depends_on=high.enqueue(abs, number) if number % 2 else None)


jobs.produce(enqueue)
