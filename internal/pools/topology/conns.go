package topology

import (
	"strconv"
	"strings"

	"ringmain/internal/serverinfo"
)

// foreignConns returns the connections from Ringmain processes to a server, except for those of this Controller and of the event
// loops that it controls. If database is not allDatabases, the result has only the connections that use this database. The result
// never has connections that are only used to read notices.
func (c *Controller) foreignConns(server, database int) ([]listedConn, error) {
	list, err := c.callString(server, homeDatabase, "CLIENT", "LIST")
	return c.foreignIn(list, database), err
}

// foreignIn is foreignConns for a reply to CLIENT LIST.
func (c *Controller) foreignIn(list string, database int) (conns []listedConn) {
	own := NamePrefix + c.set.Incarnation
	for _, conn := range connsIn(list) {
		foreign := strings.HasPrefix(conn.name, NamePrefix) && conn.name != own && !conn.follows()
		if foreign && (database == allDatabases || conn.database == strconv.Itoa(database)) {
			conns = append(conns, conn)
		}
	}
	return conns
}

const allDatabases = -1

// listedConn is a connection in the reply to CLIENT LIST.
type listedConn struct {
	id, name, database string
	address            string
	subscribes         bool
	idle               int // seconds since its last command
}

// follows reports whether the connection is only used to read notices.
func (c *listedConn) follows() bool {
	return c.name == NamePrefix+FollowerName || c.name == NamePrefix+NoticesName || strings.HasPrefix(c.name, claimPrefix)
}

// If several proxies share a pool, each connection for clients' commands has the name NamePrefix + DataName(…). moved is the
// value that Plan.Moved had when the connection was opened. So the name shows whether keys have moved to other servers since
// then.
func DataName(incarnation string, moved uint64) string {
	return incarnation + "@" + strconv.FormatUint(moved, 10)
}

// carriesCommands reports whether clients' writes can be sent on this connection.
func (c *listedConn) carriesCommands() bool {
	rest, ours := strings.CutPrefix(c.name, NamePrefix)
	return ours && !c.follows() && !c.showsBadge() && !strings.HasPrefix(rest, controlPrefix) && !c.subscribes
}

// moved returns the value that Plan.Moved had when the connection was opened. This value is part of the connection's
// name, see DataName. If the name does not contain it, the result is 0.
func (c *listedConn) moved() uint64 {
	_, moved, _ := strings.Cut(c.name, "@")
	n, err := strconv.ParseUint(moved, 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// connsIn parses the reply to CLIENT LIST.
func connsIn(list string) (conns []listedConn) {
	for c := range serverinfo.Clients(list) {
		if c.ID != "" {
			conns = append(conns, listedConn{id: c.ID, name: c.Name, database: c.Database, address: c.Address, subscribes: c.Subscribes, idle: c.Idle})
		}
	}
	return conns
}

// unusedID is a client id that no connection has.
const unusedID = "9223372036854775807"

// killOthers closes the connections of other Ringmain processes to a server, so that the server
// executes none of their delayed commands later.
func (c *Controller) killOthers(server int) error {
	if c.servers[server].killed {
		return nil
	}
	// Find out first whether the server allows the command CLIENT KILL.
	if _, err := c.callInteger(server, homeDatabase, "CLIENT", "KILL", "ID", unusedID); err != nil {
		if !isRefusal(err) {
			return err
		}
		c.endRerouting("node " + strconv.Quote(c.servers[server].Name) + " refuses CLIENT KILL, so delayed writes may be executed after newer ones")
		c.servers[server].killed = true
		return nil
	}
	if err := c.killConns(server, allDatabases); err != nil {
		return err
	}
	c.servers[server].killed = true
	return nil
}

// killConns closes the connections that foreignConns returns.
func (c *Controller) killConns(server, database int) error {
	conns, err := c.foreignConns(server, database)
	if err != nil {
		return err
	}
	for _, conn := range conns {
		if !c.agreement.closes(conn) {
			continue
		}
		if _, err := c.callInteger(server, homeDatabase, "CLIENT", "KILL", "ID", conn.id); err != nil {
			return err
		}
	}
	return nil
}

// closeCopiers makes a server close the connections of all copiers, so that no copy arrives after the sweep.
func (c *Controller) closeCopiers(i int) error {
	conns, err := c.foreignConns(i, allDatabases)
	for _, conn := range conns {
		if strings.HasSuffix(conn.name, CopierSuffix) && err == nil {
			_, err = c.callInteger(i, homeDatabase, "CLIENT", "KILL", "ID", conn.id)
		}
	}
	return err
}
