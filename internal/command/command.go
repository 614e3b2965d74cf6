// Package command has the table of Redis commands. A row has the arity, the flags, the access level
// and the key positions of a command, and says what the proxy does with the command. The package
// also finds the row for a request.
//
// Tests compare the rows with the replies of real servers to COMMAND INFO. For commands of Redis
// 7.0, they also compare COMMAND DOCS. If none of these servers has a command, its row follows the
// documentation. This is mostly the case for commands of modules. The columns Policy, Access and
// Slow are Ringmain's own.
//
// If a command is not in the table, the function Learn creates a Command from the server's
// description.
//
// Commands never change after the start of the program, so any goroutine may call all functions and
// methods.
package command

import (
	"iter"
	"strings"
)

// Command is one row of the table.
type Command struct {
	// Name is in lower case. Subcommands have names such as "client|id".
	Name string
	// Arity is the number of arguments, including the name and the subcommand. If it is
	// negative, -Arity is the minimum.
	Arity int
	// Flags are the flags in COMMAND INFO.
	Flags Flags
	// Categories has only those ACL categories that do not follow from Flags. AllCategories returns
	// the others, too.
	Categories Categories
	// Access is the access level that an account needs.
	Access Access
	// Keys describes the positions of the keys. If the command has no keys, Keys is nil.
	Keys []KeySpec
	// Policy is what the proxy does with the command.
	Policy Policy
	// If Policy is Refused or OnlyServer, Reason explains the refusal. It continues the sentence
	// "command 'x' is not supported: ". For all other commands, Reason is empty.
	Reason string
	// Slow is set if the command can take seconds. Such commands have a longer timeout
	// (timeouts.slow).
	Slow bool
	// Tips are the hints for clients and proxies in COMMAND INFO.
	Tips []string
	// Since is the version in which Product introduced the command.
	Since string
	// Product is the program that introduced the command: "Valkey", the name of a module, or
	// Own. It is empty for Redis.
	Product string
	// Untested is set if the tests do not compare this row with a real server. Such rows follow the
	// documentation of newer versions and of modules.
	Untested bool
	// System is set if the command is for Redis itself, and not for clients.
	System bool
	// Deprecated is the version in which the command became deprecated. It is empty for all other
	// commands.
	Deprecated string
	// Group is the group in Redis's documentation, such as "string" or "sorted-set".
	Group string
	// Summary is a short description without a full stop.
	Summary string
	// Args is the syntax of the arguments, in the notation that docs.go explains.
	Args string

	id       int
	word     string     // the last part of Name
	parent   *Command   // for "client|id", this is "client"; nil if this is not a subcommand
	children []*Command // for "client", these are its subcommands, sorted
	firstKey int        // the position of the first key; 0 if the position varies, or if there are no keys

	replicated bool // see Replicated
	onReplica  bool // see OnReplica
}

// Own is the value of Product for commands that only Ringmain has.
const Own = "Ringmain"

// Access is the access level that an account needs for a command. An account with a higher level
// can also use the commands of all lower levels.
type Access uint8

// The access levels.
const (
	AccessRead Access = iota
	AccessWrite
	AccessAdmin
)

// Policy is what the proxy does with a command.
type Policy uint8

// The policies. In these comments, "all servers" means the servers of the client's default pool.
// This is the pool that the listener is bound to. If the listener is not bound to a pool, it is the
// pool of the route without a prefix.
const (
	// Refused: the proxy does not support the command. The field Reason says why. Refused is the
	// zero value. So if a row has no policy by mistake, the proxy refuses the command.
	Refused Policy = iota
	// Forward: the request has exactly one key, at a fixed position, and goes to the
	// server of this key.
	Forward
	// SameServer: all keys of the request must be on the same server, and the request goes to this
	// server. If the keys are on several servers, the reply is the error CROSSSLOT. Commands whose
	// only key is optional or has no fixed position also have this policy.
	SameServer
	// AnyServer: the request has no keys, and goes to a single server, no matter which.
	AnyServer
	// SumInts: each server gets its part of the keys. The reply is the sum of the
	// servers' integers.
	SumInts
	// MultiGet: each server gets its part of the keys. The reply is an array in the order
	// of the keys.
	MultiGet
	// MultiSet: each server gets its part of the key-value pairs. The reply is OK. The arity does
	// not ensure that each key has a value, but EachKeyHasValue checks this.
	MultiSet
	// Local: the event loop of the client answers the command itself.
	Local
	// Transaction: this is for MULTI and related commands. The proxy queues the commands of a
	// transaction, and sends them together.
	Transaction
	// Tracking: this is for CLIENT TRACKING. The client gets dedicated connections to the servers.
	Tracking
	// Unblock: this is for CLIENT UNBLOCK. The proxy looks on all its event loops for the client
	// that should be unblocked.
	Unblock
	// WaitReplicas: this is for WAIT and WAITAOF. The proxy sends the request to all servers that
	// the client has written to. The reply is the smallest number from these servers.
	WaitReplicas
	// Select: this is for SELECT, which changes where the client's later commands go.
	Select
	// AllLoops: the proxy answers the command itself, with data from all its event loops.
	AllLoops
	// PoolSum: all servers get the request. The reply is the sum of the servers' integers.
	PoolSum
	// PoolArrays: all servers get the request. The reply is one array with the elements of all
	// servers' arrays.
	PoolArrays
	// PoolOK: all servers get the request. If all servers reply OK, the client gets OK, too.
	PoolOK
	// PoolSame: all servers get the request. If no server returns an error, the client gets the
	// reply of the first server.
	PoolSame
	// ScriptLoad: all servers get the script, and the proxy keeps a copy of it. If a client later
	// calls the script on a server that does not have it, the proxy loads the script there.
	ScriptLoad
	// ScriptExists: all servers get the request. For each script that all servers have, the reply
	// contains 1. If the proxy has a copy of the script, it is enough that one server has the
	// script.
	ScriptExists
	// ScriptFlush: all servers get the request, and the proxy deletes its copies of all scripts.
	ScriptFlush
	// ScriptKill: all servers get the request on connections where no scripts run, so it never waits
	// for the end of a script. If at least one server has stopped a script or function, the reply is
	// OK.
	ScriptKill
	// PoolRandom: this is for RANDOMKEY. The proxy asks each server for a random key, and returns one
	// of these keys. It also asks for the numbers of keys, because it must select servers with more
	// keys more often.
	PoolRandom
	// PoolScan: this is for SCAN. The client first gets the keys of one server, then those of the
	// next server, and so on.
	PoolScan
	// Subscribe: this is for commands that begin or end subscriptions. For subscriptions, the proxy
	// has separate connections to all servers.
	Subscribe
	// Publish: one server gets the message. The reply is the number of subscribers, including
	// clients of the proxy.
	Publish
	// PoolPubSub: the proxy asks all servers about subscriptions. The reply includes the
	// subscriptions of the proxy's clients.
	PoolPubSub
	// PoolInfo: this is for INFO. The proxy answers the command itself, and adds up some figures of
	// all servers.
	PoolInfo
	// PoolSave: this is for BGSAVE and LASTSAVE. All servers get the request, and must be in use.
	PoolSave
	// QuorumKeys: the command only works with quorum keys, for example locks. Quorum keys are in no
	// pool.
	QuorumKeys
	// OnlyServer: if the default pool has one node, its server gets the request. Otherwise, the proxy
	// refuses the command, and the field Reason says why. Only the flag Write counts as a write.
	OnlyServer
)

// mayWrite reports whether commands with this policy can change data on servers.
func (p Policy) mayWrite() bool {
	switch p {
	case Refused, AnyServer, Local, Select, Transaction, Tracking, Unblock, WaitReplicas, AllLoops, PoolInfo, ScriptLoad, ScriptExists,
		Subscribe, PoolPubSub, PoolSave:
		return false
	}
	return true
}

// ID returns the number of the command's row in the table, from 0 to Len()-1. Use it as an index
// into slices that have an element for each command. Do not store IDs on disk: they change when a
// new version of Ringmain has more rows.
func (c *Command) ID() int { return c.id }

// Within reports whether c is a subcommand of the given container, or the container itself.
func (c *Command) Within(container *Command) bool { return c == container || c.parent == container }

// IsContainer reports whether c has subcommands, like CLIENT.
func (c *Command) IsContainer() bool { return len(c.children) > 0 }

// ArityOK reports whether a request with n arguments, including the name, is valid.
func (c *Command) ArityOK(n int) bool {
	if c.Arity >= 0 {
		return n == c.Arity
	}
	return n >= -c.Arity
}

// EachKeyHasValue reports whether each key in the arguments of a MultiSet command has a value.
// The arity does not check this.
func EachKeyHasValue(args [][]byte) bool { return len(args)%2 == 1 }

// MayWrite reports whether the command can change data on a server. If so, Ringmain must never send
// it twice. MayWrite returns true for every command without the flag ReadOnly, unless the policy of
// the command shows that it changes no data.
func (c *Command) MayWrite() bool {
	return c.Flags&ReadOnly == 0 && c.Policy.mayWrite() && (c.Policy != OnlyServer || c.Flags&Write != 0)
}

// CLIENT PAUSE WRITE pauses all commands with the flag Write, and also the commands in
// alsoReplicated. Redis marks these with a flag that COMMAND INFO does not show, so they need this
// list.
var alsoReplicated = map[string]bool{"eval": true, "evalsha": true, "fcall": true, "pfcount": true, "publish": true, "spublish": true}

// Replicated reports whether a server can pass the command on to its replicas. CLIENT PAUSE WRITE
// pauses these commands.
func (c *Command) Replicated() bool { return c.replicated }

// Blocks reports whether the server can delay the reply until an event happens, such as a push to a
// list. This is always true for BLPOP, WAIT and similar commands. XREAD and XREADGROUP only block
// with the option BLOCK, and RINGMAIN.LOCK only with the option WAIT. Commands of modules, such as TS.READ, can have the
// option BLOCK without the flag Blocking.
func (c *Command) Blocks(args [][]byte) bool {
	switch {
	case c.Flags&Blocking == 0:
		return c.Name == "wait" || (c.id == Unlisted() || c.Name == "ts.read") && c.blockOption(args) > 0
	case c.Policy == QuorumKeys: // RINGMAIN.LOCK
		return waitsForLock(args)
	case c.Flags&MovableKeys == 0 || len(c.Keys) == 0 || c.Keys[0].Keyword != "STREAMS":
		return true
	}
	_, block := streamOptions(args)
	return block > 0
}

// Len returns the number of rows, including subcommands.
func Len() int { return len(table) }

// Count returns the number of commands, not counting subcommands. COMMAND COUNT returns the same
// number.
func Count() int { return topLevel }

// All yields all commands in alphabetical order, but not their subcommands.
func All() iter.Seq[*Command] {
	return func(yield func(*Command) bool) {
		for i := range table {
			if table[i].parent == nil && !yield(&table[i]) {
				return
			}
		}
	}
}

// Subcommands yields the subcommands of a container in alphabetical order.
func (c *Command) Subcommands() iter.Seq[*Command] {
	return func(yield func(*Command) bool) {
		for _, sub := range c.children {
			if !yield(sub) {
				return
			}
		}
	}
}

var topLevel int // the number of commands, not counting subcommands

// init computes the unexported fields of each row. This only works because in the table, each
// container comes before its subcommands.
func init() {
	for i := range table {
		c := &table[i]
		c.id = i
		c.firstKey = fixedFirstKey(c.Keys)
		c.onReplica = answersOnReplica(c)
		c.replicated = c.Flags&Write != 0 || alsoReplicated[c.Name]
		container, sub, isSub := strings.Cut(c.Name, "|")
		c.word = container
		if isSub {
			c.word = sub
			c.parent = index.find(nil, []byte(container))
			c.parent.children = append(c.parent.children, c)
		} else {
			topLevel++
		}
		index.add(c)
	}
}
