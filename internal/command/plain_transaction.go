package command

// FitsPlainTransaction reports whether a request may be in a plain transaction: one that only reads, stores, deletes and expires independent
// values, as the batches of cache libraries do. A cache splits these by default. args must have a valid number of arguments.
func (c *Command) FitsPlainTransaction(args [][]byte) bool {
	switch c.Name {
	case "set": // unlike in a plain write, the TTL may be invalid: the server then fails only this command
		return len(args) == 3 || len(args) == 5 && (IsWord(args[3], "ex") || IsWord(args[3], "px") || IsWord(args[3], "exat") || IsWord(args[3], "pxat"))
	case "get", "mget", "exists", "ttl", "pttl", "setex", "psetex", "mset", "del", "unlink", "expire", "pexpire", "expireat", "pexpireat":
		return true
	}
	return false
}
