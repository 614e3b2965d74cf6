package remote

import (
	"strconv"
	"strings"

	"ringmain/internal/command"
	"ringmain/internal/serverinfo"
)

// Conn is a connection in the reply to CLIENT LIST.
type Conn struct {
	ID, Name, Database string
	Address            string
	Subscribes         bool
	Idle               int    // seconds since its last command
	Command            string // its last one
}

// Follows reports whether the connection is only used to read notices.
func (c *Conn) Follows() bool {
	return c.Name == NamePrefix+FollowerName || c.Name == NamePrefix+NoticesName || strings.HasPrefix(c.Name, ClaimPrefix)
}

// CarriesCommands reports whether clients' writes can be sent on this connection.
func (c *Conn) CarriesCommands() bool {
	rest, ours := strings.CutPrefix(c.Name, NamePrefix)
	return ours && !c.Follows() && !c.ShowsBadge() && !strings.HasPrefix(rest, ControlPrefix) && !c.Subscribes
}

// Pops reports whether a proxy's client has last used the connection for a pop that can block, such as BLPOP or XREADGROUP.
func (c *Conn) Pops() bool {
	const pop = command.Blocking | command.Write
	cmd := command.ByName([]byte(c.Command))
	return cmd != nil && cmd.Flags&pop == pop && c.CarriesCommands()
}

// Moved returns the value that Plan.Moved had when the connection was opened. This value is part of the connection's
// name, see DataName. If the name does not contain it, the result is 0.
func (c *Conn) Moved() uint64 {
	_, moved, _ := strings.Cut(c.Name, "@")
	n, err := strconv.ParseUint(moved, 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// ConnsIn parses the reply to CLIENT LIST.
func ConnsIn(list string) (conns []Conn) {
	for c := range serverinfo.Clients(list) {
		if c.ID != "" {
			conns = append(conns, Conn{ID: c.ID, Name: c.Name, Database: c.Database, Address: c.Address, Subscribes: c.Subscribes, Idle: c.Idle, Command: c.Command})
		}
	}
	return conns
}

// Process returns the name of the connection up to the end of its incarnation, and the rest. ok is false if it has none.
func (c *Conn) Process() (name, rest string, ok bool) {
	after, ours := strings.CutPrefix(c.Name, NamePrefix)
	rest = strings.TrimLeft(after, "0123456789abcdef")
	ok = ours && len(rest) < len(after) && (rest == "" || strings.ContainsAny(rest[:1], ":.@"))
	return strings.TrimSuffix(c.Name, rest), rest, ok
}

// ShowsBadge reports whether the connection is for the health checks of a pool that is not managed, see package follow.
func (c *Conn) ShowsBadge() bool {
	_, rest, ok := c.Process()
	return ok && strings.HasPrefix(rest, ":")
}

// IsPlanned reports whether the connection is from a proxy that has had a plan.
func (c *Conn) IsPlanned() bool {
	_, rest, ok := c.Process()
	return ok && strings.HasPrefix(rest, "@")
}

// IsUnplanned reports whether the connection was opened without a plan.
func (c *Conn) IsUnplanned() bool {
	_, _, ok := c.Process()
	return ok && !c.IsPlanned()
}

// KillBatch is how many connections a controller closes in one round trip.
const KillBatch = 64
