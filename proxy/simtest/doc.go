// Package simtest tests the whole path from a client's command to its reply, in a simulated network. The code
// of the proxy (proxy.Core, sessions and server connections) is real. The event loops, the servers and the
// clients, which check the replies, are simulated. The package has only tests.
//
// Clients compare each reply with that of a twin: a single simulated server that gets the same commands. The method
// planner.refusal has the cases in which the reply of the proxy may differ.
//
// The cluster tests simulate a Redis Cluster whose hash slots move while clients send pipelines.
//
// The process tests run whole proxies, alone and as a fleet, with the real package pools: its start, reloads, rerouters, moves and
// ringmain clean. Only the probes and the store are models. Servers, processes and the store fail, while operators drain servers,
// change their list, and move the keys to a Redis Cluster.
//
// The sidecar tests add the real package quorums to such proxies: locks, counters, repairs, and the fleet's store. Their servers execute
// Ringmain's own Lua. Identical sidecars are replaced, while one server of the cache and one of the quorum hang, crash or lose their
// disks. The cache also evicts keys, fills up, is drained and changes its format, and sidecars freeze or are cut off during a change.
// Nobody repairs anything. The probes and the wiring of package app are models, and all clocks have the same speed.
//
// The move tests change the layout of such a pool again and again, including the prefixes that it spreads, with faults at each step.
//
// The cache scenes script one situation for each rule of rerouting, and must show an old value with the mutant that breaks the rule. The
// mixed tests give a sole proxy's cache pipelines of all kinds of commands, under short and dense faults. Package history defines which
// replies are allowed.
//
// The careless tests give such proxies a durable pool, and an operator who restores old dumps, mistypes addresses and rolls files back.
// A ledger checks each command that the servers execute, and states the cases that no design can avoid.
//
// The permit tests give a fleet one to three durable nodes, of which one fails, or is cut off together with a proxy while its keys move.
//
// The failover tests give the nodes of such a pool replicas. An audit compares each reply, each record of a node and each full copy with the
// servers' data, while servers, links, proxies and the store fail at random, within a step of the controller, or in scripted scenes.
//
// The disk tests give these servers files that take time to load and to write. They start without their volumes or with older disks, and
// the store goes back. That loses writes, but no full copy may delete one.
//
// The progress tests put such a pool on machines, with the default timeouts. After a storm, they repair only what one node needs, and demand
// that it serves without an operator. Then they repair the rest, and demand all copies back.
//
// The slowness tests make such machines stand still, and give them slow disks, handshakes and commands. Their store takes the round trips
// and syncs of Raft. While nothing fails, no command may fail, and no replica may be promoted.
//
// The pause tests measure how long the failover of a node takes there: alone, together with others, and while the controller has other work.
//
// The job tests add queues to such a pool, and lose the replies to pops. Each missing job needs a failed pop of its worker.
//
// The outage tests let servers fail while workers are blocked, and while clients of a pool that waits send pipelines.
//
// The tenure tests freeze one of two proxies, whose client writes again through the other.
//
// Half of the seeds of the tests with rerouting or a cluster run with a near cache (nearOn).
//
// The reload tests run such a proxy with plain pools, and change its pools, routes, limits and accounts. Some clients
// use a listener that is bound to a pool. Others publish and receive messages. Hot keys are in the near cache.
//
// A run is determined by its seed alone. A failing test prints the seed, and
//
//	RINGMAIN_SEED=17 go test -run TestName ./proxy/simtest
//
// runs only that seed and writes a trace to standard error. tier.Seeds says how many seeds run, and tier.FirstSeed where they begin.
package simtest
