package topology

import (
	"slices"
	"strconv"

	"ringmain/internal/peers"
	"ringmain/internal/remote"
)

// foreignConns returns the connections from Ringmain processes to a server, except for those of this Controller and of the event
// loops that it controls. If database is not allDatabases, the result has only the connections that use it, see isIn. The result
// never has connections that are only used to read notices.
func (c *Controller) foreignConns(server, database int) ([]peers.Conn, error) {
	list, err := c.callString(server, homeDatabase, "CLIENT", "LIST")
	return c.foreignIn(list, database), err
}

// foreignIn is foreignConns for a reply to CLIENT LIST.
func (c *Controller) foreignIn(list string, database int) (conns []peers.Conn) {
	own := peers.Name(c.set.Incarnation)
	for _, conn := range peers.ConnsIn(list) {
		foreign := conn.IsOurs() && conn.Name != own+conn.Label.String() && !conn.Follows()
		if foreign && (database == allDatabases || c.isIn(conn, database)) {
			conns = append(conns, conn)
		}
	}
	return conns
}

const allDatabases = -1

// isIn reports whether a connection uses a database. The main refuge stands for all refuges.
func (c *Controller) isIn(conn peers.Conn, database int) bool {
	used, err := strconv.Atoi(conn.Database)
	return err == nil && (used == database || database == c.set.Refuge && c.refuges().Has(used))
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
		if !remote.IsRefusal(err) {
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
	var calls []remote.Call
	for _, conn := range conns {
		if c.agreement.closes(conn) {
			calls = append(calls, remote.Call{Server: server, Database: homeDatabase, Args: []string{"CLIENT", "KILL", "ID", conn.ID}})
		}
	}
	for batch := range slices.Chunk(calls, remote.KillBatch) {
		c.callAll(batch)
		for _, k := range batch {
			if _, err := k.Result(); err != nil {
				return err
			}
		}
	}
	return nil
}

// closeCopiers makes a server close the connections of all copiers, so that no copy arrives after the sweep.
func (c *Controller) closeCopiers(i int) error {
	conns, err := c.foreignConns(i, allDatabases)
	for _, conn := range conns {
		if conn.Copies && err == nil {
			_, err = c.callInteger(i, homeDatabase, "CLIENT", "KILL", "ID", conn.ID)
		}
	}
	return err
}
