"""Counts with redis-py in Sentinel mode until it is killed. Arguments: the counter's name, and the sentinels."""

import sys
import time

import redis
import redis.sentinel

name = sys.argv[1]
addresses = [(host, int(port)) for host, port in (address.split(":") for address in sys.argv[2:])]
sentinel = redis.sentinel.Sentinel(addresses, socket_timeout=2, min_other_sentinels=2)
master = sentinel.master_for("mymaster", client_name=name)
replica = sentinel.slave_for("mymaster")
asked_replica = False
while True:
    try:
        if not asked_replica:
            replica.get(name)
            asked_replica = True
        master.incr(name)
    except redis.RedisError as error:
        print(repr(error), flush=True)
    time.sleep(0.2)
