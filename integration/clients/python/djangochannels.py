"""Tests the channel layers of Django Channels; see kit.py. The settings are "lists" or "pubsub"."""

import asyncio

import redis
from channels_redis.core import RedisChannelLayer
from channels_redis.pubsub import RedisPubSubChannelLayer

import kit
from kit import same


class Steps:
    def __init__(self, new_layer, sharded: bool, client: redis.Redis | None) -> None:
        self.new_layer = new_layer
        self.sharded = sharded
        self.client = client  # only for the layer with publish and subscribe
        self.members = 0

    def groups(self) -> None:
        """Each of several workers gets the messages for its own channel and for its group."""
        asyncio.run(asyncio.wait_for(self.exchange(), 30))

    def refused(self) -> None:
        """The layer with lists uses keys that its scripts do not declare."""
        try:
            self.groups()
        except redis.ResponseError:
            same(self.sharded, True)
        else:
            same(self.sharded, False)

    async def subscribed(self) -> None:
        """The layer with publish and subscribe does not wait for the confirmation. Its subscription to the group comes last."""
        self.members += 1
        while self.client and self.client.pubsub_numsub("asgi__group__room")[0][1] < self.members:
            await asyncio.sleep(0.01)

    async def exchange(self) -> None:
        sender, workers = self.new_layer(), [self.new_layer() for _ in range(8)]
        channels = [await worker.new_channel() for worker in workers]
        for worker, channel in zip(workers, channels):
            await worker.group_add("room", channel)
            await self.subscribed()
            await worker.send(channel, {"type": "own", "to": channel})
            same(await worker.receive(channel), {"type": "own", "to": channel})
        await sender.group_send("room", {"type": "all"})
        for worker, channel in zip(workers, channels):
            same(await worker.receive(channel), {"type": "all"})


if __name__ == "__main__":
    kind, host, port, sharded, names = kit.arguments()
    layer = {"lists": RedisChannelLayer, "pubsub": RedisPubSubChannelLayer}[kind]
    client = redis.Redis(host, port) if kind == "pubsub" else None
    kit.play(Steps(lambda: layer(hosts=[f"redis://{host}:{port}/0"]), sharded, client), names)
