package simtest

// The exemptions in the checks of caches, moves and near caches.
var (
	cacheForgets = exempt("a key is missing in a cache whose servers, proxies or store have had a fault", "docs/guarantees.md",
		"So any key can be missing at any time, as if it were evicted, but a failure does not bring back a value that was overwritten or deleted.")
	cacheOwnerOut = exempt("the view changes while the key's owner is out or returns", "docs/guarantees.md",
		"When a server dies, the others take over its keys without their values. When it returns, Ringmain first deletes whatever may be old there.")
	cacheServerRestarted = exempt("the key's owner in a cache restarts", "docs/guarantees.md",
		"It empties a returning server that has restarted")
	emptiedAtStart = exempt("a starting proxy empties the key's owner", "docs/guarantees.md",
		"A starting proxy empties servers that it cannot prove current")
	evictedKey = exempt("a server evicts the key", "docs/guarantees.md",
		"So any key can be missing at any time, as if it were evicted")
	nearCacheLags = exempt("a key in the near cache changes without a reply to a client of this proxy", "docs/guarantees.md",
		"can return an old value for up to 1 s, if the key is written through another proxy, directly, without being declared, "+
			"or with `UNCERTAIN`.")
	lateWriteInAFleet = exempt("a write through a proxy of a fleet has no definite outcome", "docs/guarantees.md",
		"Write the key again through the same proxy, because other processes know nothing of that write.")
	moveForgetsKeys = exempt("the layout of a cache with moves.keys: forget changes", "docs/guarantees.md",
		"A cache forgets the keys that it cannot copy, and with `moves.keys: forget`, all that move.")
	unsavedKeys = exempt("a server without a replica restarts empty, or with an earlier dump", "docs/guarantees.md",
		"A node that has no replica in sync is as safe as one Redis: its keys are unavailable while its server is down, and it keeps what that server has saved.")
	straysAfterLoss = exempt("a pool has strays after one of its servers has lost data", "docs/guarantees.md",
		"The leftovers of its own move, once the new server has them safely. It keeps all other keys in the wrong place as [strays]")
	fileLostRecord = exempt("the only server in the file of a sole proxy that had a marker restarts empty", "docs/guarantees.md",
		noRecordInFile)
	fileListsFormerServers = exempt("a cache restarts with none of its servers in use, and one that was out still has its marker",
		"docs/guarantees.md", "A running pool does not use a server that turns out to be another pool's")
	subscriberDisconnected = exempt("the connection of the subscriber has ended", "docs/guarantees.md",
		"As on one Redis, a subscriber that may have missed a message loses its connection, so that it can subscribe again and catch up")
)
