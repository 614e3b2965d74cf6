"""Tests rq with its default settings; see kit.py. Workers import this file too."""

import os
import signal
import subprocess
import time
from datetime import timedelta

import redis
import rq
from rq.job import Job
from rq.registry import FailedJobRegistry, FinishedJobRegistry, ScheduledJobRegistry

import kit
from kit import eventually, same

PYTHON = "/usr/bin/python3"
FOLDER = os.path.dirname(os.path.abspath(__file__))


def double(n):
    return n * 2


def total(*ids):
    connection = rq.get_current_job().connection
    return sum(job.return_value() for job in Job.fetch_many(ids, connection))


def fail():
    raise ValueError("on purpose")


def fail_twice(key):
    """Fails on its first two runs, then returns the number of runs."""
    runs = rq.get_current_job().connection.incr(key)
    if runs < 3:
        raise ValueError("on purpose")
    return runs


def now():
    return time.time()


def linger(key):
    """Announces its start and runs until the test ends it."""
    connection = rq.get_current_job().connection
    connection.rpush(key + ":begun", "x")
    return connection.blpop(key + ":end", 30) is not None


class Steps:
    def __init__(self, host, port, sharded):
        self.url = f"redis://{host}:{port}"
        self.connection = redis.Redis(host=host, port=port)
        self.sharded = sharded

    def worker(self, *queues, burst=False, scheduler=True):
        command = [PYTHON, "-m", "rq.cli", "worker", "--url", self.url, "--path", FOLDER] + ["--with-scheduler"] * scheduler
        return subprocess.Popen(command + ["--burst"] * burst + list(queues), cwd=FOLDER, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def queue(self, name):
        return rq.Queue(name, connection=self.connection)

    def outcome(self, job):
        """Waits for a job to end and returns its status and result."""
        status = eventually(f"{job.func_name} ends", lambda: job.get_status() in ("finished", "failed") and job.get_status())
        return status, job.return_value()

    def refused(self):
        """rq writes a new job and its queue in one transaction. It fails if they are on different servers."""
        crossed = False
        for n in range(20):
            try:
                self.queue(f"refused{n}").enqueue(double, n)
            except redis.ResponseError as e:
                same("CROSSSLOT Keys in request don't hash to the same slot (see RINGMAIN EXPLAIN)" in str(e), True)
                crossed = True
        same(crossed, self.sharded)

    def work(self):
        """Two workers run 10 jobs from two queues, a job that depends on all 10 jobs, and jobs that fail."""
        queues = self.queue("low"), self.queue("high")
        jobs = [queues[n % 2].enqueue(double, n) for n in range(10)]
        sum_of_all = queues[0].enqueue(total, *[job.id for job in jobs], depends_on=jobs)
        third = queues[0].enqueue(fail_twice, "rq:runs", retry=rq.Retry(max=2))
        never = queues[1].enqueue(fail, retry=rq.Retry(max=1))
        workers = [self.worker("high", "low") for _ in range(2)]
        try:
            same([self.outcome(job) for job in jobs], [("finished", n * 2) for n in range(10)])
            same(self.outcome(sum_of_all), ("finished", sum(n * 2 for n in range(10))))
            same(self.outcome(third), ("finished", 3))
            same(self.outcome(never), ("failed", None))
        finally:
            stop(*workers)
        same("on purpose" in (never.refresh() or never.exc_info), True)
        same(FailedJobRegistry(queue=queues[1]).get_job_ids(), [never.id])
        same([len(FinishedJobRegistry(queue=q)) for q in queues], [7, 5])
        same([len(q) for q in queues], [0, 0])

    def outlast(self):
        queue, worker = self.queue("default"), self.worker("default", scheduler=False)
        try:
            kit.outlast(worker, lambda n: queue.enqueue(double, n), lambda job: self.outcome(job)[1])
        finally:
            worker.kill()
            worker.wait()

    def delay(self):
        """The scheduler enqueues a delayed job in the second in which it is due."""
        queue = self.queue("delay")
        due = time.time() + 2
        job = queue.enqueue_in(timedelta(seconds=2), now)
        same(ScheduledJobRegistry(queue=queue).get_job_ids(), [job.id])
        worker = self.worker("delay")
        try:
            status, done = self.outcome(job)
        finally:
            stop(worker)
        same((status, done > due - 1), ("finished", True))

    def stop(self):
        """After SIGTERM, a worker finishes its job, and leaves all other jobs in the queue."""
        queue = self.queue("stop")
        first, second = queue.enqueue(linger, "rq:linger"), queue.enqueue(double, 4)
        worker = self.worker("stop")
        same(self.connection.blpop("rq:linger:begun", 30), (b"rq:linger:begun", b"x"))
        worker.send_signal(signal.SIGTERM)
        first.refresh()
        eventually("the worker has got the signal", lambda: self.connection.hget(f"rq:worker:{first.worker_name}", "shutdown_requested_date"))
        self.connection.rpush("rq:linger:end", "x")
        same(worker.wait(60), 0)
        same(self.outcome(first), ("finished", True))
        same((second.get_status(), queue.get_job_ids()), ("queued", [second.id]))
        same(self.worker("stop", burst=True).wait(60), 0)
        same(self.outcome(second), ("finished", 8))


def stop(*workers):
    for worker in workers:
        worker.send_signal(signal.SIGTERM)
    same([worker.wait(60) for worker in workers], [0] * len(workers))


if __name__ == "__main__":
    _, host, port, sharded, names = kit.arguments()
    import rqjobs  # so that the functions have the names that workers import

    kit.play(rqjobs.Steps(host, port, sharded), names)
