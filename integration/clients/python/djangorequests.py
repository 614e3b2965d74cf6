"""A Django application that gets, sets and deletes cached values until it is killed: djangorequests.py NAME HOST PORT...

Its cache has the default settings, and each request uses one of the ports. It prints "ok" for each 100 requests, and "FAIL reason" for
each exception or old value. Its keys begin with NAME, and nobody else may write them.
"""

import itertools
import random
import sys
import time

import django
from django.conf import settings
from django.core.cache import caches

from kit import same

name, host, *ports = sys.argv[1:]
backends = [{"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://{host}:{port}"} for port in ports]
aliases = ["default", *ports[1:]]
settings.configure(CACHES=dict(zip(aliases, backends)), SECRET_KEY="x")
django.setup()

# What each key may still have. A key that was missing must stay so until it is set.
latest = {}


def get(cache, key, _):
    value = cache.get(key)
    if value is None:
        latest.pop(key, None)
    same(value, latest.get(key))


def put(cache, key, value):
    latest[key] = value
    same(cache.set(key, value), True)


def delete(cache, key, _):
    latest.pop(key, None)
    cache.delete(key)


for n in itertools.count(1):
    request, key = random.choice([get, get, put, put, delete]), f"{name}:{random.randrange(30)}"
    try:
        request(caches[random.choice(aliases)], key, f"value {n}")
    except Exception as e:
        print(f"FAIL {request.__name__} {key}: {type(e).__name__}: {e}", flush=True)
    if n % 100 == 0:
        print("ok", flush=True)
    time.sleep(0.01)
