package local

import (
	"sync/atomic"

	"ringmain/proxy/tenure"
	"ringmain/proxy/users"
	"ringmain/router"
)

// Listener has the settings of a listener. They apply to all clients that this listener has accepted, and can change
// while these clients are connected. Any goroutine may use a Listener.
type Listener struct {
	settings atomic.Pointer[ListenerSettings]
}

// ListenerSettings are the settings of a Listener. They are immutable.
type ListenerSettings struct {
	// Scope selects the pools that the clients can use.
	Scope router.Scope
	// Users has the accounts that the clients can log in as. If Users is nil, the clients need no login.
	Users *users.Set
	// Guarded is set if any listener requires a login. If so, clients that need no login cannot execute
	// administrative commands, because these affect the clients of all listeners.
	Guarded bool
	// Announce is the host:port for cluster clients, or "". The host may be empty.
	Announce string
	// Standalone is set if the clients are told that there is no cluster, see DeniesCluster.
	Standalone bool
	// ReplicaOf is "", or the host:port of the master whose replica the listener claims to be. The host may be empty.
	ReplicaOf string
	// Office is nil unless a Sentinel listener names this one, and clients can go to another proxy.
	// SentinelName is then one of its master names.
	Office       *tenure.Office
	SentinelName string
	// Sentinel is set if the listener answers as a Sentinel. SentinelRank is then the number of such listeners before it.
	Sentinel     bool
	SentinelRank int
	// TLS is set if the listener has it, and OptionalTLS if it also accepts clients without it.
	TLS, OptionalTLS bool
	// Closed is set when the listener is no longer in the configuration. Its clients are disconnected.
	Closed bool
}

// NewListener returns a Listener with these settings.
func NewListener(s ListenerSettings) *Listener {
	l := &Listener{}
	l.Use(s)
	return l
}

// Use replaces the settings. A session uses the new settings once its event loop has called
// proxy.Core.Reconfigure.
func (l *Listener) Use(s ListenerSettings) { l.settings.Store(&s) }

// Settings returns the current settings.
func (l *Listener) Settings() ListenerSettings { return *l.settings.Load() }
