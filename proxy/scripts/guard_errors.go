package scripts

import (
	"bytes"

	"ringmain/internal/consensus/misfit"
)

// guardError is an error of a guard. A guard runs on a server, so only its text comes back, perhaps within the script's own error.
type guardError uint8

const (
	nonLocalKey guardError = iota
	sortDenied
	passTheKeys
	missesKeys
	reachesOneServer
	barredFlush
	compilesCode
)

// guardErrors has the fixed part of each error, from which the Lua code is built. With misfit.None, the operator is not told.
var guardErrors = [...]struct {
	text  string
	cause misfit.Cause
}{
	// The first two have the words of a Redis Cluster. sortDenied follows BY or GET.
	nonLocalKey:      {"Script attempted to access a non local key in a cluster node", misfit.UndeclaredKey},
	sortDenied:       {" option of SORT denied in Cluster mode when keys formed by the pattern may be in different slots.", misfit.UndeclaredKey},
	passTheKeys:      {" pass the name of each key in KEYS, so that Ringmain can find its server.", misfit.NoKeys},
	missesKeys:       {"' in a script would miss the keys on other servers:", misfit.Search},
	reachesOneServer: {"' in a script would reach one server of several: send it outside of the script.", misfit.Search},
	barredFlush:      {"a script can only call it if the account's allow_commands has it.", misfit.None},
	compilesCode:     {"a script whose keys Ringmain checks cannot compile code", misfit.None},
}

func (e guardError) text() string { return guardErrors[e].text }

// isIn reports whether the error reply of a guarded call has this error.
func (e guardError) isIn(reply []byte) bool { return bytes.Contains(reply, []byte(e.text())) }

// causeOf returns the cause in the error reply of a guarded call, or misfit.None.
func causeOf(reply []byte) misfit.Cause {
	for e, declared := range guardErrors {
		if guardError(e).isIn(reply) {
			return declared.cause
		}
	}
	return misfit.None
}

// HowToAccept is config.HowToAccept for config.UndeclaredKeys, without the part about files.
const HowToAccept = "accept the risk with RINGMAIN_ACCEPT=undeclared_keys"
