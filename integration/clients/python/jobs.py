"""What the applications for Celery and rq share; see jobs_kit_test.go."""

import os
import sys
import time


def configure():
    """Passes the arguments on to the worker's processes, and returns the role."""
    role, url, folder = sys.argv[1:]
    os.environ.update(REDIS_URL=url, JOBS_FOLDER=folder, PYTHONPATH=os.path.dirname(os.path.abspath(__file__)))
    return role


def become(*arguments):
    """Replaces this process with a Python module."""
    os.execv(sys.executable, [sys.executable, "-m", *arguments])


def run(number):
    """Is the body of a job."""
    folder = os.environ["JOBS_FOLDER"]
    with open(f"{folder}/begun", "a") as begun:
        print(number, file=begun)
    while os.path.exists(f"{folder}/hold"):
        time.sleep(0.05)
    with open(f"{folder}/ran", "a") as ran:
        print(number, file=ran)


def produce(enqueue):
    """Enqueues a job for each line of the input."""
    for line in sys.stdin:
        try:
            enqueue(int(line))
        except Exception as e:
            print(repr(e), flush=True)
        else:
            print("accepted", flush=True)
