// Package lock stores locks on a quorum. It carries out the algorithm Redlock for the clients, because they see only
// one Redis. DESIGN.md describes the algorithm and its promises.
//
// An Engine belongs to one event loop. It starts no goroutines, takes no mutex and does no I/O: it gets the time
// and reaches the servers only through the interfaces of package voting. Tests can therefore run it on simulated
// servers.
package lock
