"""Tests Celery with Redis as its broker and result backend; see kit.py. Workers import this file too.

The settings are "defaults", or "tags" for a hash tag that keeps all keys of the broker on one server. Celery has no such
setting for the keys of results. A chord uses several of these keys in one transaction, so chords do not work with "tags".
"""

import contextlib
import os
import queue
import select
import signal
import subprocess
import sys
import tempfile
import time

import redis
from celery import Celery, chord, group
from celery.platforms import set_pdeathsig
from kombu.exceptions import OperationalError

import kit
from kit import eventually, same

PYTHON = "/usr/bin/python3"
FOLDER = os.path.dirname(os.path.abspath(__file__))
URL, SETTINGS = os.environ.get("JOBS_URL"), os.environ.get("JOBS_SETTINGS")

app = Celery("celeryjobs", broker=URL, backend=URL)
app.conf.worker_send_task_events = True
app.conf.broker_transport_options = {"visibility_timeout": int(os.environ.get("JOBS_VISIBLE", "3600"))}
app.conf.beat_schedule = {"tick": {"task": "celeryjobs.tick", "schedule": 0.2}}
if SETTINGS == "tags":
    # kombu 5.2 does not add the prefix when it watches the key unacked_key, so the name of this key needs its own hash tag.
    app.conf.broker_transport_options |= {"global_keyprefix": "{celery}:", "unacked_key": "{celery}unacked"}


def connection():
    return redis.Redis.from_url(URL)


@app.task
def double(n):
    return n * 2


@app.task
def total(numbers):
    return sum(numbers)


@app.task
def now():
    return time.time()


@app.task
def fail():
    raise ValueError("on purpose")


@app.task(bind=True, max_retries=5)
def fail_twice(self):
    """Fails on its first two runs, then returns the number of retries."""
    if self.request.retries < 2:
        raise self.retry(countdown=0.1)
    return self.request.retries


@app.task
def tick():
    connection().rpush("celery:ticks", "x")


@app.task(acks_late=True)
def linger(key):
    """Announces its start and runs until the test ends it."""
    connection().rpush(key + ":begun", "x")
    return connection().blpop(key + ":end", 60) is not None


@app.task
def note(folder, n):
    """Records its run outside of Redis."""
    open(os.path.join(folder, str(n)), "w").close()


class Worker:
    """A worker with two processes. It is killed at the end of the block, because Celery 5.2 may hang when it is asked to exit."""

    def __init__(self, *more, **environment):
        command = [PYTHON, "-W", "ignore", "-m", "celery", "--quiet", "-A", "celeryjobs", "worker", "--concurrency=2", "--loglevel=critical"]
        self.process = subprocess.Popen(
            command + list(more), cwd=FOLDER, env=os.environ | environment, stdout=subprocess.DEVNULL,
            start_new_session=True, preexec_fn=lambda: set_pdeathsig("SIGKILL"),
        )

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with contextlib.suppress(ProcessLookupError):  # it has exited
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


class Steps:
    def __init__(self, sharded):
        self.sharded = sharded
        self.connection = connection()

    def refused(self):
        """A worker waits for several lists at once, which fails if they are on different servers."""
        sharded = self.sharded and SETTINGS != "tags"
        with app.connection() as broker:
            try:
                broker.SimpleQueue("refused").get(timeout=1)
            except redis.ResponseError as e:
                same(("CROSSSLOT Keys in request don't hash to the same slot (see RINGMAIN EXPLAIN)" in str(e), sharded), (True, True))
            except queue.Empty:
                same(sharded, False)

    def work(self):
        """One worker runs groups, chains, a chord, and jobs that fail, are delayed or are revoked."""
        with Worker():
            results = group(double.s(n) for n in range(50)).apply_async()
            chain = (double.s(3) | double.s() | double.s()).apply_async()
            third, never = fail_twice.delay(), fail.delay()
            same(results.get(timeout=30), [n * 2 for n in range(50)])
            same(chain.get(timeout=30), 24)
            if SETTINGS != "tags":
                same(chord((double.s(n) for n in range(10)), total.s()).apply_async().get(timeout=30), 90)
            same(third.get(timeout=30), 2)
            same((repr(never.get(timeout=30, propagate=False)), never.status), ("ValueError('on purpose')", "FAILURE"))
            due = time.time() + 1
            delayed, revoked = now.apply_async(countdown=1), now.apply_async(countdown=1)
            revoked.revoke()
            self.events()
            same(delayed.get(timeout=30) > due - 0.1, True)
            same(type(revoked.get(timeout=30, propagate=False)).__name__, "TaskRevokedError")
            same(len(app.control.ping(timeout=1)), 1)

    def events(self):
        """Workers publish what happens to jobs."""
        with app.connection() as broker:
            receiver = app.events.Receiver(broker, handlers={"task-succeeded": lambda _: setattr(receiver, "should_stop", True)})
            receiver.on_iteration = lambda: double.delay(1)  # repeated, because the first job may end before the subscription begins
            receiver.capture(timeout=30, wakeup=False)

    def outlast(self, *flags):
        with Worker(*flags) as worker:
            kit.outlast(worker.process, double.delay, lambda job: job.get(timeout=60))

    def outlast_without_mingle(self):
        """For a plain Redis, after whose restart a worker of Celery 5.2 can otherwise stop fetching jobs."""
        self.outlast("--without-mingle")

    def failovers(self):
        """Jobs arrive during ten failovers. A crash may cost the job that the worker was just popping, and a switch none."""
        with tempfile.TemporaryDirectory() as folder, Worker() as worker:
            numbers, accepted, excused = iter(range(1 << 30)), set(), set()

            def enqueue():
                n = str(next(numbers))
                with contextlib.suppress(OperationalError, redis.ConnectionError):
                    note.delay(folder, n)
                    accepted.add(n)

            def missing():
                same(("exit code", worker.process.poll()), ("exit code", None))
                return accepted - excused - set(os.listdir(folder))

            def catch_up(may_lose):
                enqueue()
                enqueue()
                latest = max(accepted, key=int)
                eventually(f"all but {may_lose} of the jobs have run", lambda: latest not in missing() and len(missing()) <= may_lose, 60)
                excused.update(missing())

            catch_up(0)
            for operation in ("kill", "switch", "lag", "restart", "kill") * 2:
                print("> operate", operation, flush=True)
                while not select.select([sys.stdin], [], [], 0.03)[0]:
                    enqueue()
                same(sys.stdin.readline(), "done\n")
                catch_up(0 if operation == "switch" else 1)

    def periodic(self):
        """The scheduler enqueues periodic jobs."""
        with tempfile.TemporaryDirectory() as folder, Worker("--beat", "--schedule", folder + "/beat"):
            for _ in range(3):
                same(self.connection.blpop("celery:ticks", 30), (b"celery:ticks", b"x"))

    def killed(self):
        """If a worker is killed, another worker runs its job after the visibility timeout."""
        job = linger.delay("celery:killed")
        with Worker():
            same(self.connection.blpop("celery:killed:begun", 30), (b"celery:killed:begun", b"x"))
        since = time.monotonic()
        eventually("the visibility timeout has passed", lambda: time.monotonic() > since + 1)
        self.connection.rpush("celery:killed:end", "x")
        with Worker(JOBS_VISIBLE="1"):
            same(job.get(timeout=60), True)


if __name__ == "__main__":
    settings, host, port, sharded, names = kit.arguments()
    os.environ.update(JOBS_URL=f"redis://{host}:{port}", JOBS_SETTINGS=settings)
    import celeryjobs  # so that the tasks have the names that workers import

    kit.play(celeryjobs.Steps(sharded), names)
