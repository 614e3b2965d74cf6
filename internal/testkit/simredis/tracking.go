package simredis

import (
	"slices"
	"strings"
)

// tracking has the options of CLIENT TRACKING ON.
type tracking struct {
	optIn, optOut, bcast, noLoop bool
	prefixes                     []string
	caching                      bool // the previous command was CLIENT CACHING
}

// change is a changed key, and the client that has changed it. Clients in BCAST mode are told of all changes at the end of the
// event loop's iteration.
type change struct {
	by  *client
	key string
}

// recordReads records the keys that a command has read, if the client uses tracking.
func (c *client) recordReads(cmd command, args [][]byte) {
	t := c.tracking
	if t == nil {
		return
	}
	records := true
	switch {
	case t.bcast: // all changes are reported, not only those of keys that were read
		records = false
	case t.optIn: // only after CLIENT CACHING YES
		records = t.caching
	case t.optOut: // not after CLIENT CACHING NO
		records = !t.caching
	}
	if records {
		for _, key := range cmd.reads(args) {
			if c.read == nil {
				c.read = map[string]bool{}
			}
			c.read[string(key)] = true
		}
	}
	if c.multi == nil && cmd.name != "client|caching" {
		t.caching = false
	}
}

// invalidate tells the client c that a key has changed, if c tracks this key. changedBy is the client that has changed the
// key.
func (c *client) invalidate(changedBy *client, key string) {
	t := c.tracking
	switch {
	case t == nil:
	case t.bcast:
		c.s.broadcast(change{changedBy, key})
	case c.read[key]:
		delete(c.read, key)
		if !(t.noLoop && c == changedBy) {
			c.tell(changedBy, key)
		}
	}
}

// tell sends an invalidation message for the keys to the client c. If no keys are given, the message is for all keys.
// changedBy is the client whose command has changed the keys. If c itself has changed them, c gets the message after the reply
// to this command.
func (c *client) tell(changedBy *client, keys ...string) {
	if c == changedBy {
		c.deferred = append(c.deferred, keys)
	} else {
		c.pushInvalidation(keys)
	}
}

// pushInvalidation sends an invalidation message for the given keys. If there are none, the message is for all keys.
func (c *client) pushInvalidation(keys []string) {
	if c.proto == 2 {
		return // RESP2 has no push messages
	}
	c.push(2, func() {
		c.text("invalidate")
		if len(keys) == 0 {
			c.null()
			return
		}
		c.array(len(keys))
		for _, key := range keys {
			c.text(key)
		}
	})
}

// pushDeferred sends the invalidations that the client's own command has caused.
func (c *client) pushDeferred() {
	for _, keys := range c.deferred {
		c.pushInvalidation(keys)
	}
	c.deferred = nil
}

// invalidateAll notifies all clients with tracking that all keys may have changed.
func (s *Server) invalidateAll(by *client) {
	for _, c := range s.clients {
		c.read = nil
		if c.tracking != nil {
			c.tell(by)
		}
	}
}

// broadcast records a change for the clients in BCAST mode.
func (s *Server) broadcast(ch change) {
	if slices.Contains(s.changes, ch) {
		return
	}
	s.changes = append(s.changes, ch)
	if len(s.changes) == 1 {
		s.loop.AtEnd(s.tellChanges)
	}
}

// tellChanges tells the clients in BCAST mode which keys have changed, with one message for each prefix.
func (s *Server) tellChanges() {
	changes := s.changes
	s.changes = nil
	for _, c := range s.clients {
		if c.tracking == nil || !c.tracking.bcast {
			continue
		}
		for _, prefix := range c.tracking.prefixes {
			var keys []string
			for _, ch := range changes {
				if strings.HasPrefix(ch.key, prefix) && !(c.tracking.noLoop && c == ch.by) {
					keys = append(keys, ch.key)
				}
			}
			slices.Sort(keys)
			if keys = slices.Compact(keys); len(keys) > 0 {
				c.tell(nil, keys...)
			}
		}
	}
}

func runClientTracking(c *client, args [][]byte) {
	var t tracking
	for i := 3; i < len(args); i++ {
		switch strings.ToLower(string(args[i])) {
		case "bcast":
			t.bcast = true
		case "optin":
			t.optIn = true
		case "optout":
			t.optOut = true
		case "noloop":
			t.noLoop = true
		case "prefix":
			if i++; i == len(args) {
				c.fail(errSyntax)
				return
			}
			t.prefixes = append(t.prefixes, string(args[i]))
		default:
			c.fail(errSyntax)
			return
		}
	}
	switch strings.ToLower(string(args[2])) {
	case "on":
		if fault := c.track(t); fault != "" {
			c.fail(fault)
			return
		}
	case "off":
		c.tracking = nil
	default:
		c.fail(errSyntax)
		return
	}
	c.ok()
}

// track turns tracking on, or returns an error if the options are not allowed.
func (c *client) track(t tracking) (fault string) {
	old := c.tracking
	switch {
	case !t.bcast && len(t.prefixes) > 0:
		return "ERR PREFIX option requires BCAST mode to be enabled"
	case old != nil && old.bcast != t.bcast:
		return "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with a different mode."
	case t.bcast && (t.optIn || t.optOut):
		return "ERR OPTIN and OPTOUT are not compatible with BCAST"
	case t.optIn && t.optOut:
		return "ERR You can't specify both OPTIN mode and OPTOUT mode"
	case old != nil && (t.optIn && old.optOut || t.optOut && old.optIn):
		return "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode."
	}
	if t.bcast && len(t.prefixes) == 0 {
		t.prefixes = []string{""}
	}
	if old != nil {
		for _, prefix := range old.prefixes {
			if !slices.Contains(t.prefixes, prefix) {
				t.prefixes = append(t.prefixes, prefix)
			}
		}
	}
	c.tracking = &t
	return ""
}

func runClientCaching(c *client, args [][]byte) {
	t := c.tracking
	if t == nil {
		c.fail("ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled")
		return
	}
	switch word := strings.ToLower(string(args[2])); {
	case word == "yes" && !t.optIn:
		c.fail("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
	case word == "no" && !t.optOut:
		c.fail("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
	case word != "yes" && word != "no":
		c.fail(errSyntax)
	default:
		t.caching = true
		c.ok()
	}
}
