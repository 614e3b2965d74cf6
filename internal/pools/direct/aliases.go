package direct

import (
	"cmp"
	"sync/atomic"
)

// Aliases has the addresses at which this proxy reaches servers that a fleet's plan has at others. Any goroutine may use it.
type Aliases struct {
	own atomic.Pointer[map[string]string] // by the address in the plan
}

// Set replaces all aliases. The caller must not change own afterwards.
func (a *Aliases) Set(own map[string]string) { a.own.Store(&own) }

// Of returns the alias of an address, or else the address itself. a may be nil.
func (a *Aliases) Of(address string) string {
	if a == nil || a.own.Load() == nil {
		return address
	}
	return cmp.Or((*a.own.Load())[address], address)
}
