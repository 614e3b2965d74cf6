package locate

// Reserved is the prefix of Ringmain's own keys on the servers. Clients cannot use such keys.
const Reserved = "__ringmain:"

// ErrReserved is the error for a command on such a key.
const ErrReserved = "ERR keys that begin with " + Reserved + " are reserved for the proxy"

// IsReserved reports whether a key or channel is one of Ringmain's own.
func IsReserved(key []byte) bool {
	return len(key) >= len(Reserved) && key[0] == Reserved[0] && string(key[:len(Reserved)]) == Reserved
}

// mayMatchReserved reports whether a key that begins with prefix can be one of Ringmain's own keys.
func mayMatchReserved(prefix []byte) bool {
	n := min(len(prefix), len(Reserved))
	return string(prefix[:n]) == Reserved[:n]
}

// ErrReservedChannel is the error for a command on such a channel.
const ErrReservedChannel = "ERR channels that begin with " + Reserved + " are reserved for the proxy"
