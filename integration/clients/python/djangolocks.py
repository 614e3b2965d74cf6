"""Tests the locks of django-redis in database 1; see kit.py. The settings are the port of a second instance of the application."""

from django.conf import settings
from redis.exceptions import LockNotOwnedError

import kit
from kit import same


def is_refused(call, *args):
    try:
        call(*args)
    except LockNotOwnedError:
        return True
    return False


class Steps:
    def __init__(self, first, second):
        self.first = first
        self.second = second

    def contend(self):
        rival = self.second.lock("lock:contend", timeout=120)
        with self.first.lock("lock:contend", timeout=120, blocking_timeout=10):
            same(60 < self.second.ttl("lock:contend") <= 120, True)
            same((rival.acquire(blocking=False), rival.acquire(blocking_timeout=0.2), rival.locked()), (False, False, True))
        same((rival.locked(), rival.acquire(blocking=False)), (False, True))
        rival.release()

    def extend(self):
        lock = self.first.lock("lock:extend", timeout=30)
        same((lock.acquire(blocking=False), lock.extend(60)), (True, True))
        same(60 < self.second.ttl("lock:extend") <= 90, True)
        same(lock.extend(120, replace_ttl=True), True)
        same(90 < self.second.ttl("lock:extend") <= 120, True)
        same(lock.reacquire(), True)
        same(0 < self.second.ttl("lock:extend") <= 30, True)
        lock.release()

    def owner(self):
        lock = self.first.lock("lock:owner", timeout=120)
        same(lock.acquire(blocking=False), True)
        stranger = self.second.lock("lock:owner", timeout=120)
        stranger.local.token = b"another token"
        same((stranger.owned(), is_refused(stranger.extend, 10), is_refused(stranger.release)), (False, True, True))
        same(lock.owned(), True)
        lock.release()

    def keep(self):
        same(self.first.lock("lock:report", timeout=120).acquire(blocking=False), True)


def main():
    other_port, host, port, _, names = kit.arguments()
    settings.configure(CACHES={
        name: {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://{host}:{at}/1"}
        for name, at in (("default", port), ("second", other_port))
    })
    from django.core.cache import caches

    kit.play(Steps(caches["default"], caches["second"]), names)


main()
