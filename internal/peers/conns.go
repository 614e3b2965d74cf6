package peers

import (
	"ringmain/internal/command"
	"ringmain/internal/serverinfo"
)

// Conn is a connection in the reply to CLIENT LIST, with what its name tells.
type Conn struct {
	serverinfo.Client
	Identity
}

// ConnsIn parses the reply to CLIENT LIST.
func ConnsIn(list string) (conns []Conn) {
	for c := range serverinfo.Clients(list) {
		if c.ID != "" {
			conns = append(conns, Conn{c, Parse(c.Name)})
		}
	}
	return conns
}

// Has reports whether the reply to CLIENT LIST has a connection for which matches returns true.
func Has(list string, matches func(Identity) bool) bool {
	for c := range serverinfo.Clients(list) {
		if matches(Parse(c.Name)) {
			return true
		}
	}
	return false
}

// CarriesCommands reports whether clients' writes can be sent on this connection.
func (c Conn) CarriesCommands() bool {
	return c.IsOurs() && !c.Follows() && c.Kind != Badged && c.Kind != Control && !c.Subscribes
}

// Pops reports whether a proxy's client has last used the connection for a pop that can block, such as BLPOP or XREADGROUP.
func (c Conn) Pops() bool {
	const pop = command.Blocking | command.Write
	cmd := command.ByName([]byte(c.Command))
	return cmd != nil && cmd.Flags&pop == pop && c.CarriesCommands()
}
