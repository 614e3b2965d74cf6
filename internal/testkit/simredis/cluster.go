package simredis

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"ringmain/router"
)

// hashSlots is what a node of a Redis Cluster knows about the hash slots. The name of a node is its address. The nodes of the model
// do not talk to each other: the test tells each node separately what it should know.
type hashSlots struct {
	self   string
	owners map[int]string // by hash slot; a hash slot without an owner is not served
	// migrating has an entry for each hash slot whose keys are moving to another node. importing has an entry for each hash
	// slot whose keys are arriving from another node. In both maps, the value is the name of the other node.
	migrating, importing map[int]string
	down                 bool
}

// JoinCluster makes the server a node of a Redis Cluster. The server cannot leave the cluster again. From then on, it only
// executes commands on keys whose hash slot it owns. For all other keys, it redirects the client, as Redis 7.0 does. Clients that
// are blocked or subscribed are not redirected.
func (h *Host) JoinCluster() {
	h.cluster = &hashSlots{self: h.address, owners: map[int]string{}, migrating: map[int]string{}, importing: map[int]string{}}
}

// SetOwner does what CLUSTER SETSLOT NODE does: the server learns that a node owns a hash slot. If the keys of this slot
// were moving to or from the server, the move is then complete.
func (s *Server) SetOwner(hashSlot int, node string) {
	c := s.cluster
	c.owners[hashSlot] = node
	if node != c.self {
		delete(c.migrating, hashSlot)
	} else {
		delete(c.importing, hashSlot)
	}
}

// OwnerOf returns the node that owns a hash slot, as far as the server knows, or "".
func (s *Server) OwnerOf(hashSlot int) string { return s.cluster.owners[hashSlot] }

// SetMigrating and SetImporting do what CLUSTER SETSLOT MIGRATING and IMPORTING do.
func (s *Server) SetMigrating(hashSlot int, to string)   { s.cluster.migrating[hashSlot] = to }
func (s *Server) SetImporting(hashSlot int, from string) { s.cluster.importing[hashSlot] = from }

// SetClusterDown sets whether the server believes that the cluster is down.
func (s *Server) SetClusterDown(down bool) { s.cluster.down = down }

// KeysInSlot returns the keys of a hash slot, sorted.
func (s *Server) KeysInSlot(hashSlot int) (keys []string) {
	for key := range s.dbs[0] {
		if hashSlotOf([]byte(key)) == hashSlot {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// Migrate moves a key to another server, as MIGRATE does. Both servers change at the same moment.
func (s *Server) Migrate(key string, to *Server) {
	at := place{0, key}
	if v := s.lookup(at); v != nil {
		delete(s.dbs[0], key)
		s.changed(nil, at)
		to.database(0)[key] = v
		to.changed(nil, at)
	}
}

// hashSlotOf returns the hash slot of a key. If the key has a hash tag (text in braces), only the tag counts.
func hashSlotOf(key []byte) int {
	if _, after, ok := bytes.Cut(key, []byte("{")); ok {
		if tag, _, ok := bytes.Cut(after, []byte("}")); ok && len(tag) > 0 {
			key = tag
		}
	}
	return router.HashSlotOf(key)
}

// keyRange says which arguments of a command are keys. first and last are the positions of the first key and the last key, and
// step is the distance from each key to the next. If last is negative, it counts from the end of the request.
type keyRange struct{ first, last, step int }

// keyArguments has the commands with keys, except scripts.
var keyArguments = map[string]keyRange{}

func init() {
	for names, keys := range map[string]keyRange{
		"append decr decrby expire get getdel getset incr incrby llen lpop lpush lrange persist": {1, 1, 1},
		"dump restore": {1, 1, 1},
		"pexpire pexpireat psetex pttl rpop rpush set setex setnx strlen ttl type": {1, 1, 1},
		"del exists mget touch unlink watch":                                       {1, -1, 1},
		"mset":                                                                     {1, -1, 2},
		"blpop brpop":                                                              {1, -2, 1},
		"blmove brpoplpush lmove rpoplpush":                                        {1, 2, 1},
	} {
		for name := range strings.FieldsSeq(names) {
			keyArguments[name] = keys
		}
	}
}

// keysOf returns the keys of a request.
func keysOf(cmd command, args [][]byte) (keys [][]byte) {
	if cmd.name == "eval" || cmd.name == "evalsha" {
		keys, _, _ = scriptArguments(args)
		return keys
	}
	k, has := keyArguments[cmd.name]
	if !has {
		return nil
	}
	last := k.last
	if last < 0 {
		last += len(args)
	}
	for i := k.first; i <= last; i += k.step {
		keys = append(keys, args[i])
	}
	return keys
}

// redirection returns the error for a command that this node of a cluster must not execute, or "" if the node may execute it. It
// corresponds to the function getNodeByQuery of Redis.
//
// While a hash slot migrates, its owner executes commands on keys that it still has. For commands on missing keys, it returns an
// ASK redirect to the importing node. The importing node executes a command of the slot only if the client has sent ASKING before
// this command. If only some of a command's keys have moved, neither node can execute the command, and the client must try again.
func (c *client) redirection(cmd command, args [][]byte) string {
	slots := c.s.cluster
	if slots == nil {
		return ""
	}
	keys := c.redirectionKeys(cmd, args)
	if len(keys) == 0 {
		return ""
	}
	slot := hashSlotOf(keys[0])
	owner := slots.owners[slot]
	if owner == "" {
		return "CLUSTERDOWN Hash slot not served"
	}
	missing, several := 0, false
	for _, key := range keys {
		if hashSlotOf(key) != slot {
			return "CROSSSLOT Keys in request don't hash to the same slot"
		}
		several = several || !bytes.Equal(key, keys[0])
		if c.s.lookup(place{0, string(key)}) == nil {
			missing++
		}
	}
	target, migrating := slots.migrating[slot]
	migrating = migrating && owner == slots.self
	_, importing := slots.importing[slot]
	importing = importing && !migrating
	const tryAgain = "TRYAGAIN Multiple keys request during rehashing of slot"
	switch {
	case slots.down:
		return "CLUSTERDOWN The cluster is down"
	case migrating && missing > 0 && missing < len(keys):
		return tryAgain
	case migrating && missing > 0:
		return fmt.Sprintf("ASK %d %s", slot, target)
	case importing && c.asking && several && missing > 0:
		return tryAgain
	case importing && c.asking, owner == slots.self:
		return ""
	}
	return fmt.Sprintf("MOVED %d %s", slot, owner)
}

// redirectionKeys returns the keys that decide which node executes a command. For EXEC, these are the keys of all queued commands.
func (c *client) redirectionKeys(cmd command, args [][]byte) (keys [][]byte) {
	if cmd.name != "exec" || c.multi == nil {
		return keysOf(cmd, args)
	}
	for _, queued := range c.multi.queue {
		keys = append(keys, keysOf(queued.cmd, queued.args)...)
	}
	return keys
}

// redirected checks whether this node of a cluster must refuse a command. If so, it replies with an error and returns true.
// If the refused command is EXEC, the transaction ends.
func (c *client) redirected(cmd command, args [][]byte) bool {
	text := c.redirection(cmd, args)
	switch {
	case text == "":
		return false
	case cmd.name == "exec":
		c.multi = nil
		c.unwatch()
	case c.multi != nil:
		c.multi.failed = true
	}
	c.fail(text)
	return true
}

// runAsking implements ASKING. ASKING applies to the client's next command or transaction.
func runAsking(c *client, _ [][]byte) {
	if c.s.cluster == nil {
		c.fail("ERR This instance has cluster support disabled")
		return
	}
	c.asking = true
	c.ok()
}

// mode returns the server's mode as in INFO.
func (s *Server) mode() string {
	if s.cluster != nil {
		return "cluster"
	}
	return "standalone"
}
