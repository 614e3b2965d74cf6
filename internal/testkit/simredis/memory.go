package simredis

import "slices"

const errNoMemory = "OOM command not allowed when used memory > 'maxmemory'."

// needsMemory is the flag denyoom of Redis.
func (k command) needsMemory() bool {
	switch k.name {
	case "del", "expire", "flushall", "flushdb", "getdel", "hdel", "lpop", "rpop", "blpop", "brpop", "move", "persist", "pexpire", "pexpireat", "unlink":
		return false
	}
	return k.writes
}

// lacksMemoryFor reports whether Server.OutOfMemory refuses a command outside a script. Queueing needs memory, too.
func (c *client) lacksMemoryFor(cmd command) bool {
	switch {
	case !c.s.OutOfMemory:
		return false
	case c.multi == nil:
		return cmd.needsMemory()
	case cmd.name == "exec":
		return slices.ContainsFunc(c.multi.queue, func(q queued) bool { return q.cmd.needsMemory() })
	}
	return cmd.name != "discard" && cmd.name != "quit" && cmd.name != "reset"
}
