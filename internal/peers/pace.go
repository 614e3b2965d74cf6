package peers

import "time"

const (
	// BytesPerSecond limits what a server spends on CLIENT LIST, which blocks it for longer if it has many connections.
	BytesPerSecond = 200 << 10
	// Members is the usual number of a fleet's members, each of which keeps a Reading of each server.
	Members = 3
	// RestPause is the usual pause of a reader that has no reason to expect news.
	RestPause = 30 * time.Second
	// grace is how long a Reading stays current after its next check is due. It outlasts the usual health.interval.
	grace = 2 * time.Second
)

// Pause returns the time between two readings of one reader, with which all readers together ask a server at most once a second, and for
// about BytesPerSecond. size is that of the reply, in bytes.
func Pause(readers, size int) time.Duration {
	return time.Duration(int64(readers)+int64(readers)*int64(size)/BytesPerSecond) * time.Second
}

// Reading is a server's latest reply to CLIENT LIST, which all reports of a process share. Decisions that delete or switch must ask
// the server themselves. The zero value is due. All times are from one monotonic clock.
//
// A proxy that comes or goes changes the number of connections, which costs the server nothing to tell. So while that number
// stays, the list is only read after RestPause, which also finds new names, and proxies that have replaced others.
type Reading struct {
	List  string // "" after an error
	Asked time.Duration
	// Rests is set if two readings in a row have had the same number of connections: a new one needs a moment to get its name.
	// Clear it to have a finding confirmed after the shortest pause.
	Rests bool

	// connections is the number at the time Asked, and counted the latest one.
	connections, counted int
	due, expires         time.Duration
}

// Renew reads the list if that is due, and reports whether it has. Call it at each health check. count is connected_clients, or 0 if that
// is unknown.
func (r *Reading) Renew(now time.Duration, count int, list func() (string, error)) bool {
	n := min(count, r.counted) // a health check that replaces its connection has two for a moment
	isSame := n > 0 && n == r.connections
	r.counted, r.Rests = count, r.Rests && isSame // after a restart, the number may be back before the pause ends
	if now < r.due {
		return false
	}
	if r.Rests && now < r.Asked+RestPause {
		r.expires = now + grace
		return false
	}
	text, err := list()
	*r = Reading{Asked: now, counted: count, due: now + Pause(Members, len(text))}
	if err == nil {
		r.List, r.Rests, r.connections, r.expires = text, isSame, n, r.due+grace
	}
	return true
}

// IsCurrent reports whether the reading has succeeded, and Renew has been called in time since.
func (r *Reading) IsCurrent(now time.Duration) bool { return now < r.expires }
