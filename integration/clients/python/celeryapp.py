"""An application on Celery, with Redis as its broker and result backend; see jobs_kit_test.go. Every other job is a chord's callback."""

import os

import jobs

if __name__ == "__main__" and jobs.configure() == "work":
    jobs.become("celery", "-A", "celeryapp", "worker", "--concurrency=2")

from celery import Celery, chord

app = Celery("celeryapp", broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])
run = app.task(jobs.run)


@app.task
def double(n):
    return n * 2


@app.task
def collect(results, number):
    assert results == [0, 2, number * 2], results
    jobs.run(number)


def enqueue(number):
    if number % 2:
        chord(double.s(n) for n in (0, 1, number))(collect.s(number))
    else:
        run.delay(number)


if __name__ == "__main__":
    jobs.produce(enqueue)
