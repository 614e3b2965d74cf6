package advice

// RandomEviction names the policy that no server of a cache may have, with the reason and the cure.
const RandomEviction = "maxmemory-policy allkeys-random, which evicts Ringmain's own keys first: set allkeys-lru or allkeys-lfu"
