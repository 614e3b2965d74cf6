package cluster

import (
	"time"

	"ringmain/proxy/session"
)

// Loop is the state that the sessions of an event loop share. The zero value is ready.
type Loop struct {
	closed    bool
	traits    map[int32]*nodeTraits // by server
	databases map[int32]int         // the highest database that each node has accepted in SELECT, by server
	commands  session.FreeList[Command]
	reads     session.FreeList[replicaRead]
}

// Close is called before the loop closes its connections, so that failed reads are not repeated.
func (l *Loop) Close() { l.closed = true }

// FreeUnused frees the memory that is kept for reuse.
func (l *Loop) FreeUnused() {
	l.commands = session.FreeList[Command]{}
	l.reads = session.FreeList[replicaRead]{}
}

// Forget is called when the number of a server can stand for another one.
func (l *Loop) Forget(server int32) {
	delete(l.traits, server)
	delete(l.databases, server)
}

// nodeTraits is what a loop has found out about a node of a Redis Cluster. A wrong entry, such as that of an earlier node
// with the same number, is corrected or has no serious effect.
type nodeTraits struct {
	// takesMulti is set if the node has executed the latest script that it got inside a transaction. If it has refused the
	// transaction, it gets scripts without one until bareUntil, by the loop's Elapsed.
	takesMulti bool
	bareUntil  time.Duration
}

// traitsOf returns the loop's entry for a node.
func (l *Loop) traitsOf(server int32) *nodeTraits {
	t := l.traits[server]
	if t == nil {
		if l.traits == nil {
			l.traits = map[int32]*nodeTraits{}
		}
		t = &nodeTraits{}
		l.traits[server] = t
	}
	return t
}
