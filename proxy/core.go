// Package proxy serves clients: it takes their commands, sends each one to the servers of its keys, and returns the
// replies in the order of the commands. Package session is the core that does the reading, waiting and replying, and each feature has
// a package of its own. This package decides which feature executes a command, and connects the features with each other.
//
// A Core and its sessions belong to one event loop (package ioloop). They are state machines: they open no sockets,
// start no goroutines, and wait for no locks.
package proxy

import (
	"ringmain/internal/ioloop"
	"ringmain/proxy/cluster"
	"ringmain/proxy/fanout"
	"ringmain/proxy/local"
	"ringmain/proxy/pubsub"
	"ringmain/proxy/quorumkeys"
	"ringmain/proxy/replica"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/proxy/settings"
	"ringmain/proxy/tenant"
	"ringmain/proxy/unlisted"
	"ringmain/router"
)

// The types that users of a Core need from package session.
type (
	Config = session.Config
	Limits = session.Limits
	Peers  = session.Peers
	Stats  = session.Stats
)

// Families is session.Families.
func Families() []string { return session.Families() }

// Core is the data path of one event loop: the state that its sessions share, and that of each feature. Only this loop may use it,
// except for methods that say otherwise.
type Core struct {
	session.Loop

	retired   []retiredNumbers // see ReleaseNumbers
	refusals  *Refusals        // see Refuse
	settings  settings.Queries
	hedgers   replica.Hedgers
	learned   unlisted.Answers
	channels  pubsub.Loop
	guards    scripts.Planner
	redirects cluster.Loop

	current
	unused
}

// current has buffers for the command that is being executed. The next command overwrites them.
type current struct {
	guardBuffer []byte // see Session.sendScript
	split       router.Split
	call        local.Call
	tenants     tenant.Buffer
}

// unused has objects that are kept for reuse.
type unused struct {
	merges         fanout.MergePool
	scriptCalls    session.FreeList[scriptCall]
	inSyncReads    session.FreeList[inSyncRead]
	quorumRequests quorumkeys.Pool
}

// NewCore creates the core of an event loop and starts connecting to the servers. It is called on
// the loop.
func NewCore(loop ioloop.Loop, cfg *Config) *Core {
	c := &Core{}
	c.FlushRequest = fanout.FlushDatabase
	c.channels = pubsub.NewLoop(&c.Loop, cfg.Peers)
	c.guards = scripts.NewPlanner(&c.Scripts, loop, &c.Servers)
	c.Open(loop, cfg, (*serverChanges)(c), c.channels.Bytes)
	c.hedgers.Use(loop, c.Hedges, c.Backends)
	c.WatchIdle()
	return c
}

// Close closes the connections to the servers, so pending commands fail. Sessions end when their
// clients' connections are closed.
func (c *Core) Close() {
	c.redirects.Close()
	c.hedgers.Stop()
	c.Loop.Close()
}

// FreeUnused frees the memory that is kept for reuse. It is called on the loop.
func (c *Core) FreeUnused() {
	c.current = current{}
	c.unused = unused{}
	c.redirects.FreeUnused()
	c.hedgers.FreeUnused()
	c.Loop.FreeUnused()
}

// Stats returns a copy of the core's statistics. It is called on the loop.
func (c *Core) Stats() Stats {
	stats := c.Loop.Stats()
	for i := range stats.Servers {
		stats.Servers[i].Hedges = c.hedgers.Counts(i)
	}
	return stats
}

// sessions returns all open sessions, in a new slice.
func (c *Core) sessions() []*Session {
	list := make([]*Session, len(c.Sessions()))
	for i, s := range c.Sessions() {
		list[i] = s.Handler().(*Session)
	}
	return list
}
