package backend

import (
	"slices"
	"sync"
	"sync/atomic"
)

// lacks remembers what a server cannot do, so that each weaker promise is logged once. Any goroutine may use it.
type lacks struct {
	mu    sync.Mutex
	names []string
	ping  atomic.Bool // names has LackPing
}

// The lacks that are not the name of a command.
const (
	LackRunID      = "run_id"
	LackOneAddress = "one address"
)

// LackPing is the lack of the command that carries tokens.
const LackPing = "PING"

// Lack records that the server lacks a command or a property, and reports whether this is news. There must be few different names.
func (f *Facts) Lack(name string) (isNew bool) {
	f.lacks.mu.Lock()
	defer f.lacks.mu.Unlock()
	if isNew = !slices.Contains(f.lacks.names, name); isNew {
		f.lacks.names = append(f.lacks.names, name)
	}
	if name == LackPing {
		f.lacks.ping.Store(true)
	}
	return isNew
}

// Lacks returns all that was passed to Lack.
func (f *Facts) Lacks() []string {
	f.lacks.mu.Lock()
	defer f.lacks.mu.Unlock()
	return slices.Clone(f.lacks.names)
}

// RefusesKill logs once that the server with this name and address refuses CLIENT KILL with this error.
func (o *Options) RefusesKill(name, address, reply string) {
	if o.Facts.Lack("CLIENT KILL") {
		o.Log.Error("server refuses CLIENT KILL: a write that was answered UNCERTAIN may be "+
			"executed after newer ones", "pool", o.Pool, "node", name, "address", address, "reply", reply)
	}
}
