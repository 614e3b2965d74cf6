"""Calls Django's own cache and dogpile.cache for a test, which sends the requests. See cacheRequest in frameworks_caches_test.go."""

import json
import sys

from django.core.cache.backends.redis import RedisCache
from dogpile.cache import make_region
from dogpile.cache.api import NO_VALUE


def django(port, keys, value):
    cache = RedisCache(f"redis://127.0.0.1:{port}/1", {})

    def get_many():
        found = cache.get_many(keys)
        return [found.get(key) for key in keys]

    def others():
        key = keys[0]
        return [cache.add(key, 1), cache.add(key, 2), cache.incr(key, 5), cache.touch(key, 600), cache.touch(key, None), cache.has_key(key),
                cache.get_or_set(key, 3), cache.set_many(dict.fromkeys(keys, 4), timeout=0), cache.get_many(keys)]

    return {
        "get": lambda: [cache.get(key) for key in keys],
        "getMany": get_many,
        "set": lambda: [cache.set(key, value) for key in keys],
        "setMany": lambda: cache.set_many(dict.fromkeys(keys, value)),
        "delete": lambda: [cache.delete(key) for key in keys],
        "deleteMany": lambda: cache.delete_many(keys),
        "others": others,
        "clear": cache.clear,
    }


def dogpile(port, keys, value):
    region = make_region().configure("dogpile.cache.redis", arguments={"host": "127.0.0.1", "port": port, "redis_expiration_time": 600})

    def known(values):
        return [None if one is NO_VALUE else one for one in values]

    return {
        "get": lambda: known(map(region.get, keys)),
        "getMany": lambda: known(region.get_multi(keys)),
        "set": lambda: [region.set(key, value) for key in keys],
        "setMany": lambda: region.set_multi(dict.fromkeys(keys, value)),
        "delete": lambda: [region.delete(key) for key in keys],
        "deleteMany": lambda: region.delete_multi(keys),
        "others": lambda: [region.get_or_create_multi(keys, lambda *missing: [n] * len(missing)) for n in (1, 2)],
    }


for line in sys.stdin:
    request = json.loads(line)
    library = {"Django": django, "dogpile": dogpile}[request["library"]]
    try:
        reply = {"result": library(request["port"], request["keys"], request["value"])[request["call"]]()}
    except Exception as e:
        reply = {"error": f"{type(e).__name__}: {e}"}
    print(json.dumps(reply), flush=True)
