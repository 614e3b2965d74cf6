"""Functions for the programs that test frameworks. Their arguments are: PROGRAM SETTINGS HOST PORT sharded|whole STEP...

"sharded" means that the keys are on several servers, and "whole" that one server has all of them. Each step prints one
line, "ok STEP" or "FAIL STEP: reason".
"""

import select
import sys
import time


def same(got, want):
    if got != want:
        raise AssertionError(f"{got!r:.300}, want {want!r:.300}")


def eventually(what, condition, seconds=30):
    """Calls condition until it returns a true value, and returns this value."""
    end = time.monotonic() + seconds
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > end:
            raise AssertionError(f"timeout: {what}")
        time.sleep(0.01)


def outlast(worker, enqueue, result):
    """Runs jobs while the test changes and restarts the servers.

    worker is the process that must keep running. enqueue(n) adds a job that doubles n, and result(job) waits for its result.
    """
    jobs = []

    def run_some():
        first = len(jobs)
        jobs.extend(enqueue(n) for n in range(first, first + 2))
        same([result(job) for job in jobs], [n * 2 for n in range(len(jobs))])

    def await_idle():
        print("> operate idle", flush=True)
        same(sys.stdin.readline(), "done\n")

    run_some()
    for operation, busy in ("add", False), ("remove", False), ("add", True), ("remove", True), ("restart", False):
        await_idle()
        print("> operate", operation, flush=True)
        while busy and not select.select([sys.stdin], [], [], 0.25)[0]:
            jobs.append(enqueue(len(jobs)))
        same(sys.stdin.readline(), "done\n")
        if operation != "restart":
            await_idle()
        same((operation, "exit code", worker.poll()), (operation, "exit code", None))
        run_some()
    same(worker.poll(), None)


def play(steps, names):
    """Runs the methods of steps with these names."""
    for name in names:
        try:
            getattr(steps, name)()
        except Exception as e:
            print(f"FAIL {name}: {type(e).__name__}: {str(e)!r:.600}", flush=True)
        else:
            print("ok", name, flush=True)


def arguments():
    """Returns the settings, the host, the port, whether the keys are on several servers, and the names of the steps."""
    settings, host, port, kind, *names = sys.argv[1:]
    return settings, host, int(port), kind == "sharded", names
