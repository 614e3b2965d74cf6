package cluster

import (
	"time"

	"ringmain/internal/ioloop"
	"ringmain/proxy/fairness"
	"ringmain/proxy/servers"
)

// Loop is the state that the sessions of an event loop share.
type Loop struct {
	clock    ioloop.Loop
	servers  *servers.Set
	memory   *fairness.MemoryLoop
	closed   bool
	copied   int                   // the size in bytes of all copies of pending requests
	traits   map[int32]*nodeTraits // by server
	commands freeList[Command]
	reads    freeList[replicaRead]
}

// NewLoop returns the state for an event loop with these servers.
func NewLoop(loop ioloop.Loop, set *servers.Set, m *fairness.MemoryLoop) Loop {
	return Loop{clock: loop, servers: set, memory: m}
}

// Bytes returns how much memory the copies of all pending requests take.
func (l *Loop) Bytes() int { return l.copied }

// Close is called before the loop closes its connections, so that failed reads are not repeated.
func (l *Loop) Close() { l.closed = true }

// FreeUnused frees the memory that is kept for reuse.
func (l *Loop) FreeUnused() { l.commands, l.reads = nil, nil }

// Forget is called when the number of a server can stand for another one.
func (l *Loop) Forget(server int32) { delete(l.traits, server) }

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

// freeList keeps at most keptCommands unused objects for reuse.
type freeList[T any] []*T

func (l *freeList[T]) get() *T {
	n := len(*l)
	if n == 0 {
		return new(T)
	}
	last := (*l)[n-1]
	*l = (*l)[:n-1]
	return last
}

func (l *freeList[T]) put(object *T) {
	if len(*l) < keptCommands {
		*l = append(*l, object)
	}
}
