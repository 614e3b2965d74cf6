"""Tests Django's cache and sessions with django-redis; see kit.py.

The settings are "defaults", or "shards" for django-redis's client for several servers. Here, it only gets one address.
The environment variable LOGIN can have the part of the URL before the host.
"""

import os
import time

import django
import redis
from django.conf import settings

import kit
from kit import same


class Steps:
    def __init__(self, cache, crosses):
        self.cache = cache
        self.crosses = crosses

    def refused(self):
        """set_many sets all keys in one transaction. It fails if the keys are on different servers."""
        try:
            self.many()
        except redis.ResponseError as e:
            same(("CROSSSLOT Keys in request don't hash to the same slot (see RINGMAIN EXPLAIN)" in str(e), self.crosses), (True, True))
        else:
            same(self.crosses, False)

    def many(self):
        pairs = {f"many{i}": i for i in range(100)}
        self.cache.set_many(pairs, 60)
        same(self.cache.get_many(pairs), pairs)

    def work(self):
        """Checks all other methods of the cache."""
        cache = self.cache
        value = {"text": "ü", "list": [1, 2.5, None]}
        same((cache.set("a", value, 60), cache.get("a")), (True, value))
        same((cache.get("nothing"), cache.get("nothing", 7)), (None, 7))
        same((cache.add("a", 1), cache.add("b", 1)), (False, True))
        same((cache.incr("b"), cache.incr("b", 5), cache.decr("b")), (2, 7, 6))
        same((cache.has_key("b"), "b" in cache, cache.ttl("a") > 50), (True, True, True))
        same((cache.touch("b", 100), cache.ttl("b") > 90, cache.touch("nothing")), (True, True, False))
        same(cache.get_or_set("c", lambda: "computed"), "computed")
        same((cache.set("a", "two", version=2), cache.get("a", version=2), cache.get("a")), (True, "two", value))

        for i in range(100):
            cache.set(f"key{i}", i)
        pairs = {f"key{i}": i for i in range(100)}
        same(cache.get_many(pairs), pairs)
        same(sorted(cache.keys("key*")), sorted(pairs))
        same(cache.delete_many(f"key{i}" for i in range(10)), 10)
        same(cache.delete_pattern("key*"), 90)
        same(cache.keys("key*"), [])

        with cache.lock("lock", timeout=10):
            same(cache.lock("lock", timeout=10).acquire(blocking=False), False)

        cache.set("short", 1, timeout=0.05)
        end = time.monotonic() + 10
        while cache.get("short") and time.monotonic() < end:
            time.sleep(0.01)
        same(cache.get("short"), None)
        cache.clear()
        same(cache.get("a"), None)

    def sessions(self):
        """Checks sessions, which Django stores in the cache."""
        from django.contrib.sessions.backends.cache import SessionStore

        session = SessionStore()
        session["user"] = 7
        session.save()
        same(SessionStore(session.session_key)["user"], 7)
        old = session.session_key
        session.cycle_key()
        same((SessionStore(session.session_key)["user"], SessionStore().exists(old)), (7, False))
        session.flush()


if __name__ == "__main__":
    words, host, port, sharded, names = kit.arguments()
    shards = words == "shards"
    url = f"redis://{os.environ.get('LOGIN', '')}{host}:{port}/0"
    cache = {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": url}
    if shards:
        cache |= {"LOCATION": [url], "OPTIONS": {"CLIENT_CLASS": "django_redis.client.ShardClient"}}
    settings.configure(CACHES={"default": cache}, SECRET_KEY="x")
    django.setup()
    from django.core.cache import cache

    kit.play(Steps(cache, sharded and not shards), names)
