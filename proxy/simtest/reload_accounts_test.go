package simtest

import (
	"time"

	"ringmain/internal/command"
	"ringmain/proxy/users"
)

// access is what an account permits. Each level includes the ones below.
type access int

const (
	mayNothing access = iota // there is no such account
	mayRead
	mayWrite
)

// account is an account of clients, whose access changes.
type account struct {
	name string
	// periods are in the order of their beginnings. During a reload, two of them overlap, because some event loops may
	// still use the earlier access.
	periods []accessPeriod
}

// accessPeriod is the time in which at least one event loop may use an access. end is 0 if that time is not over.
type accessPeriod struct {
	access
	start, end time.Duration
}

func newAccount(name string, a access) *account {
	return &account{name: name, periods: []accessPeriod{{access: a}}}
}

// now returns the access in the current configuration.
func (a *account) now() access { return a.periods[len(a.periods)-1].access }

// change is called at the beginning of a reload that changes the account's access.
func (a *account) change(at time.Duration, to access) {
	if to != a.now() {
		a.periods = append(a.periods, accessPeriod{access: to, start: at})
	}
}

// settle is called when all event loops use the current access.
func (a *account) settle(at time.Duration) {
	if n := len(a.periods); n > 1 && a.periods[n-2].end == 0 {
		a.periods[n-2].end = at
	}
}

// since returns the lowest and the highest access that any event loop has used for the account since the time start.
func (a *account) since(start time.Duration) (lowest, highest access) {
	lowest, highest = a.now(), a.now()
	for _, p := range a.periods {
		if p.end == 0 || p.end >= start {
			lowest, highest = min(lowest, p.access), max(highest, p.access)
		}
	}
	return lowest, highest
}

// makeUsers returns the accounts for the proxy.
func (r *reloader) makeUsers() *users.Set {
	set := users.New(r.users)
	for _, a := range r.accounts {
		switch a.now() {
		case mayRead:
			set.Add(users.User{Name: a.name, Access: command.AccessRead}, "secret", "")
		case mayWrite:
			set.Add(users.User{Name: a.name, Access: command.AccessWrite}, "secret", "")
		}
	}
	return set.Complete()
}
