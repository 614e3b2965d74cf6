package backend

import (
	"encoding/binary"
	"errors"
	"strings"
	"sync/atomic"

	"ringmain/internal/ioloop"
	"ringmain/internal/servererr"
)

// role says whether the server belongs to a Redis Cluster, and whether it is a replica. Any goroutine may use a role.
type role struct {
	cluster  atomic.Bool // a node of a Redis Cluster
	readOnly atomic.Bool // a replica that only serves reads, as configured
}

// Cluster reports whether the server is a node of a Redis Cluster.
func (f *Facts) Cluster() bool { return f.role.cluster.Load() }

// SetReadOnly stores whether the server is configured as a replica that only serves reads. Such a replica always refuses
// writes with the error READONLY. From other servers, this error means that there may have been a failover.
func (f *Facts) SetReadOnly(is bool) { f.role.readOnly.Store(is) }

// ClusterAdvice is the reason that errors give if the server is a node of a Redis Cluster, but the pool has no discovery.
const ClusterAdvice = "is a node of a Redis Cluster, so its pool needs discovery: cluster"

// readMode is called with the server's mode from INFO: standalone, sentinel or cluster.
func (c *Conn) readMode(mode string) {
	s := c.server
	if s.opt.Cluster {
		return
	}
	isCluster := mode == "cluster"
	if wasCluster := s.opt.Facts.role.cluster.Swap(isCluster); isCluster && !wasCluster {
		s.opt.Log.Warn("server "+ClusterAdvice, "pool", s.opt.Pool, "node", s.name, "address", s.address)
	}
}

// serverFailure is called for each piece of a reply. It returns the Failure that replaces the reply if this is an error
// about the server rather than the command, and otherwise nil. whole is set if the piece is the complete reply. script
// is set if it can come from a script: such a reply is never replaced, because the script may have written.
func (c *Conn) serverFailure(reply []byte, whole, script bool) *Failure {
	if !whole || reply[0] != '-' {
		return nil
	}
	s := c.server
	kind := servererr.OfReply(reply)
	if kind == servererr.ReadOnly && !s.opt.Cluster && !s.opt.Facts.role.readOnly.Load() {
		s.suspect(false) // there may have been a failover; this only brings the next check forward, so a script can do no harm
	}
	switch {
	case script:
	case s.opt.Cluster:
		return c.RedirectFailure(reply)
	case kind == servererr.Moved, kind == servererr.Ask:
		return s.failure(ClusterAdvice)
	case kind.Is(servererr.ClusterDown, servererr.CrossSlot) && s.opt.Facts.Cluster():
		return s.failure(ClusterAdvice)
	}
	return nil
}

// callsScript reports whether a request in the Redis protocol is EVAL, EVALSHA, FCALL or a read-only form of these. No
// other command in the table begins with "eval" or "fcal".
func callsScript(request []byte) bool {
	name := 0 // follows the lines with the number of arguments and its own length, which are too short for bytes.IndexByte
	for lines := 0; lines < 2 && name < len(request); name++ {
		if request[name] == '\n' {
			lines++
		}
	}
	if len(request) < name+4 {
		return false
	}
	const lower = 0x20202020
	start := binary.BigEndian.Uint32(request[name:]) | lower
	return start == 'e'<<24|'v'<<16|'a'<<8|'l' || start == 'f'<<24|'c'<<16|'a'<<8|'l'
}

// handshakeError says that the server has replied to a command of the handshake with an error.
type handshakeError struct{ command, text string }

// Error implements error.
func (r *handshakeError) Error() string { return r.command + ": " + r.text }

// refusedHandshake wraps the cause of a failed attempt to connect if the server's reply to the handshake was not acceptable.
type refusedHandshake struct{ error }

// Unwrap returns the cause.
func (r refusedHandshake) Unwrap() error { return r.error }

// failHandshake closes the connection because of a reply to the handshake, which err describes.
func (c *Conn) failHandshake(err error) {
	c.abort("refused the handshake ("+err.Error()+")", refusedHandshake{err})
}

// connectFailure returns the error for requests that fail because Ringmain could not connect to the server. If the
// server has refused the handshake with a temporary error, clients get the server's own text.
func (s *Server) connectFailure(address, reason string, cause error) *Failure {
	if errors.Is(cause, errNoRoom) && s.room.refusal != nil {
		refusal := *s.room.refusal
		return &refusal
	}
	f := s.failureAt(address, reason)
	_, f.RefusedHandshake = cause.(refusedHandshake)
	servesOthers := s.opt.Facts.connected.Load() > 0
	var r *handshakeError
	if !errors.As(cause, &r) {
		f.Rebuffed = !errors.Is(cause, errHandshake) && !errors.Is(cause, ioloop.ErrDialTimeout)
		f.Denied = servesOthers && f.Rebuffed && (reason == reasonClosed || errors.Is(cause, ioloop.ErrTLS))
		return f
	}
	kind := servererr.KindOf(r.text)
	f.Busy = kind == servererr.Busy
	f.Rebuffed = !f.Busy
	f.Denied, f.Full = servesOthers, kind == servererr.TooManyClients
	lacksDatabase := strings.HasPrefix(r.command, "SELECT ") && kind.IsAboutCommand()
	if lacksDatabase && (s.opt.Cluster || s.opt.Facts.Cluster()) { // CLUSTERDOWN would make the client try again
		f.Outage = false
		f.Text = "ERR " + s.label(address) + " refuses " + r.command + " (" + r.text + "): use database 0 for the keys of this pool"
	}
	if r.command == "HELLO 3" && servererr.LacksProtocol(r.text) { // waiting cannot help
		f.Outage, f.Denied = false, false
		f.Text = "ERR " + s.label(address) + " refuses HELLO 3 (" + r.text + "): let the client use RESP2, or run Redis 6.0 or later there"
	}
	if f.Full || kind.IsNotReady() { // client libraries try again after these errors
		f.Text, f.Reason, f.RefusedHandshake = r.text, r.text, false
		f.Denied = f.Denied && f.Full // the other errors concern all connections
	}
	return f
}
