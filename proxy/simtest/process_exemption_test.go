package simtest

// The exemptions in the checks of caches, moves and near caches.
var (
	cacheForgets = exempt("a key is missing in a cache whose servers, proxies or store have had a fault", "docs/guarantees.md",
		"So any key can be missing at any time, as if it were evicted, but a failure does not bring back a value that was overwritten or deleted.")
	cacheOwnerOut = exempt("the view changes while the key's owner is out or returns", "docs/guarantees.md",
		"When a server dies, the others take over its keys without their values. When it returns, Ringmain first deletes whatever may be old there.")
	cacheServerRestarted = exempt("the key's owner in a cache restarts", "docs/caches.md",
		"It is emptied if it has restarted")
	emptiedAtStart = exempt("a starting proxy empties the key's owner", "docs/caches.md",
		"It empties the others, except [strangers](#another-server-takes-an-address) and those with a new name or address, and logs why.")
	evictedKey = exempt("a server evicts the key", "docs/guarantees.md",
		"*missing*: keys may be gone, as if they were evicted.")
	nearCacheLags = exempt("a key in the near cache changes without a reply to a client of this proxy", "docs/guarantees.md",
		"has a key that is written through another proxy, directly, without being declared, or with `UNCERTAIN` | **old** for up to 1 s")
	lateWriteInAFleet = exempt("a write through a proxy of a fleet has no definite outcome", "docs/guarantees.md",
		"The same process then kills the connection before it sends that server anything else, but other processes know nothing of it.")
	moveForgetsKeys = exempt("the layout of a cache with moves.keys: forget changes", "docs/configuration.md",
		"`forget`, only with on_node_down: reroute: the change takes effect at once, and they are missing.")
	unsavedKeys = exempt("a server without a replica restarts empty, or with an earlier dump", "docs/guarantees.md",
		"A node that has no replica in sync is as safe as one Redis: its keys are unavailable while its server is down, and it keeps what that server has saved.")
	straysAfterLoss = exempt("a pool has strays after one of its servers has lost data", "docs/guarantees.md",
		"The leftovers of its own move, once the new server has them safely. It keeps all other keys in the wrong place as [strays](backup.md#strays).")
	fileLostRecord = exempt("the only server in the file of a sole proxy that had a marker restarts empty", "docs/guarantees.md",
		"missing if the file lists none of the earlier servers")
	fileListsFormerServers = exempt("a cache restarts with none of its servers, and a former one that was out still has its marker", "docs/moves.md",
		"A running pool does not use a server that turns out to be another pool's")
	subscriberDisconnected = exempt("the connection of the subscriber has ended", "docs/guarantees.md",
		"As on one Redis, a subscriber that may have missed a message loses its connection, so that it can subscribe again and catch up")
)
