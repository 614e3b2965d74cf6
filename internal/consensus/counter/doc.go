// Package counter stores counters on a quorum. Every acknowledged change counts exactly once. If the outcome of a
// change is unknown, it counts at most once. A read returns the value after the last acknowledged change, or after a
// change that is still in progress.
//
// The servers store each counter in a register, and agree on the content of this register with the algorithm CASPaxos.
// In this algorithm, proposers suggest new contents, and acceptors store them. The proposers are in this package. The
// acceptors are the servers of the quorum: they run the scripts in scripts.go. DESIGN.md explains the algorithm, and
// terms such as register, round and ballot.
//
// An Engine belongs to one event loop. It opens no sockets, starts no goroutines and takes no mutex: it reaches the
// servers through quorum.Servers.
package counter
