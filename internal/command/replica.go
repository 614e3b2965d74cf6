package command

// onPrimary has the read-only commands that replicas must not answer. Some of them return facts that
// differ between a primary and its replicas: how a server stores a key, when the key was last used,
// and parts of a stream's groups that Redis does not replicate. The others read a value in several
// steps, with cursors. A cursor is only valid on the server that has returned it.
var onPrimary = map[string]bool{
	"touch": true, "object|encoding": true, "object|freq": true, "object|idletime": true, "object|refcount": true, "memory|usage": true,
	"dump": true, "xinfo|consumers": true, "xinfo|groups": true, "xinfo|stream": true,
	"hscan": true, "sscan": true, "zscan": true, "bf.scandump": true, "cf.scandump": true,
}

// OnReplica reports whether a replica may answer the command instead of the primary, if the client
// accepts slightly old values. This is true for commands that only read the values of their keys,
// except scripts and commands that can wait for a change.
func (c *Command) OnReplica() bool { return c.onReplica }

// answersOnReplica computes Command.onReplica.
func answersOnReplica(c *Command) bool {
	switch c.Policy {
	case Forward, SameServer, SumInts, MultiGet:
	default:
		return false
	}
	onlyReads := c.Flags&ReadOnly != 0 && c.Flags&Write == 0 && !alsoReplicated[c.Name]
	isScript := c.Categories&CatScripting != 0
	return onlyReads && !isScript && !onPrimary[c.Name]
}
