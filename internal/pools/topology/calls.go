package topology

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"ringmain/resp"
)

// Each server stores its own keys in the database homeDatabase. Rerouted keys are in the refuge instead.
const homeDatabase = 0

// call sends a command to a server. If the server replies with an error, call returns this error.
func (c *Controller) call(server, database int, args ...string) ([]byte, error) {
	reply, err := c.world.Call(server, database, args...)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", args[0], err)
	}
	if text, isError := resp.ErrorText(reply); isError {
		return nil, fmt.Errorf("%s: %w", args[0], replyError(text))
	}
	return reply, nil
}

// replyError is an error that a server has returned. The server has then not executed the command.
type replyError string

func (e replyError) Error() string { return string(e) }

var errReply = errors.New("the server does not reply like Redis")

// callString sends a command, and returns the reply, which must be a string or null. If the reply is null, the result
// is "".
func (c *Controller) callString(server, database int, args ...string) (string, error) {
	reply, err := c.call(server, database, args...)
	if err != nil || resp.IsNull(reply) {
		return "", err
	}
	b, ok := resp.Bulk(reply)
	if !ok {
		return "", fmt.Errorf("%s: %w", args[0], errReply)
	}
	return string(b), nil
}

// callInteger sends a command, and returns the reply, which must be an integer.
func (c *Controller) callInteger(server, database int, args ...string) (int64, error) {
	reply, err := c.call(server, database, args...)
	if err != nil {
		return 0, err
	}
	n, ok := resp.Integer(reply)
	if !ok {
		return 0, fmt.Errorf("%s: %w", args[0], errReply)
	}
	return n, nil
}

// callWords sends a command to database 0, and returns the strings in its reply, separated by spaces.
func (c *Controller) callWords(server int, args ...string) (string, error) {
	reply, err := c.call(server, homeDatabase, args...)
	if _, elements, isArray := resp.Array(reply); isArray {
		reply = elements
	}
	var words []string
	for len(reply) > 0 && err == nil {
		var element []byte
		element, reply, err = resp.Element(reply)
		text, _ := resp.Bulk(element)
		words = append(words, string(text))
	}
	return strings.Join(words, " "), err
}

// runID asks a server for its run id.
func (c *Controller) runID(server int) (string, error) {
	info, err := c.callString(server, homeDatabase, "INFO", "server")
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(info) {
		if id, ok := strings.CutPrefix(strings.TrimSpace(line), "run_id:"); ok && id != "" {
			return id, nil
		}
	}
	return "", fmt.Errorf("INFO: %w", replyError("the server has no run_id, so its restarts would go unnoticed: use it in a pool that is not managed"))
}

// replaceMarker is a script that writes a marker even if the memory of the server is full. Redis then refuses SET, unless the script has
// already written something.
const replaceMarker = `redis.call('UNLINK', KEYS[1])
redis.call('SET', KEYS[1], ARGV[1])
return 1`

// writeMarker writes a marker with this epoch to a server. After an error, it is unknown whether the server has stored
// the marker.
func (c *Controller) writeMarker(server int, epoch uint64) error {
	s := &c.servers[server]
	text := c.markerOf(server, epoch)
	s.marker = unknownMarker
	_, err := c.call(server, c.set.Refuge, "SET", MarkerKey, text)
	var refused replyError
	if errors.As(err, &refused) && strings.HasPrefix(string(refused), "OOM ") {
		_, err = c.callInteger(server, c.set.Refuge, "EVAL", replaceMarker, "1", MarkerKey, text)
	}
	if err != nil {
		return err
	}
	s.marker = text
	return nil
}

// markerOf returns the text of the marker that a server should have in the view with this epoch.
func (c *Controller) markerOf(server int, epoch uint64) string {
	m := marker{Pool: c.set.Pool, Epoch: epoch, Incarnation: c.set.Incarnation, RunID: c.servers[server].runID}
	for i := range c.servers {
		if name := c.member(i); c.known[name] {
			m.Servers = append(m.Servers, name)
		}
	}
	m.MaxOut, m.Placement, m.Leftovers = max(c.maxOut(), c.limits.highest), c.placement(), c.servers[server].leftovers
	if c.records() {
		c.addRecord(&m, server)
	}
	return m.encode()
}

// placement returns the result of Layout.placement for the present layout.
func (c *Controller) placement() string { return c.layout().placement(c.set.Refuge) }

// member returns the text that identifies a server in markers: its name and address. The address is part of this text
// because a server with the same name at another address may belong to another application.
func (c *Controller) member(i int) string { return memberOf(c.servers[i].Listed) }

func memberOf(s Listed) string { return s.Name + " " + s.Address }

// markOthers writes markers with this epoch to all servers that are up. skipped is the index of a server that gets no
// marker, or -1 if there is none.
func (c *Controller) markOthers(skipped int, epoch uint64) error {
	for i := range c.servers {
		if i == skipped || c.servers[i].state != up {
			continue
		}
		if err := c.writeMarker(i, epoch); err != nil {
			return fmt.Errorf("node %q: %w", c.servers[i].Name, err)
		}
	}
	return nil
}

// foreignConns returns the connections from Ringmain processes to a server, except for those of this Controller and of the event
// loops that it controls. If database is not allDatabases, the result has only the connections that use this database. The result
// never has connections that are only used to read notices.
func (c *Controller) foreignConns(server, database int) (conns []listedConn, err error) {
	list, err := c.callString(server, homeDatabase, "CLIENT", "LIST")
	if err != nil {
		return nil, err
	}
	own := NamePrefix + c.set.Incarnation
	for _, conn := range connsIn(list) {
		if strings.HasPrefix(conn.name, NamePrefix) && conn.name != own && !conn.follows() && (database == allDatabases || conn.database == strconv.Itoa(database)) {
			conns = append(conns, conn)
		}
	}
	return conns, nil
}

const allDatabases = -1

// listedConn is a connection in the reply to CLIENT LIST.
type listedConn struct {
	id, name, database string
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
	return ours && !c.follows() && !strings.HasPrefix(rest, "control-") && !c.subscribes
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
	for line := range strings.Lines(list) {
		var conn listedConn
		for _, field := range strings.Fields(line) {
			switch key, value, _ := strings.Cut(field, "="); key {
			case "id":
				conn.id = value
			case "name":
				conn.name = value
			case "db":
				conn.database = value
			case "idle":
				conn.idle, _ = strconv.Atoi(value) // 0 if it is no number
			case "sub", "psub", "ssub":
				conn.subscribes = conn.subscribes || value != "0"
			}
		}
		if conn.id != "" {
			conns = append(conns, conn)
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
		c.agreement.closing(conn)
		if _, err := c.callInteger(server, homeDatabase, "CLIENT", "KILL", "ID", conn.id); err != nil {
			return err
		}
	}
	return nil
}

// isRefusal reports whether err says that the server does not know a command, or does not permit it.
func isRefusal(err error) bool {
	var reply replyError
	return errors.As(err, &reply) && resp.IsUnsupported(string(reply))
}

// examine collects what a starting process must know about a server.
func (c *Controller) examine(server int) (*findings, error) {
	g := &findings{}
	var err error
	if g.runID, err = c.runID(server); err != nil {
		return nil, err
	}
	text, err := c.callString(server, c.set.Refuge, "GET", MarkerKey)
	if err != nil {
		return nil, err
	}
	g.origin = g.runID
	g.marker, g.marked = readMarker(text, c.set.Pool)
	own := 0 // the number of Ringmain's own keys in the refuge
	if g.marked {
		own++
	}
	if c.agreement.terms().notices || c.isDurable() {
		notice, err := c.callString(server, c.set.Refuge, "GET", NoticeKey)
		if err != nil {
			return nil, err
		}
		if notice != "" {
			own++
		}
	}
	if g.data, g.refuge, err = c.findKeys(server, own); err != nil {
		return nil, err
	}
	return g, nil
}

// findKeys reports whether a server has any keys (data), and whether there are some in its refuge (refuge). It does not
// count Ringmain's own keys in the refuge; own is their number.
func (c *Controller) findKeys(server, own int) (data, refuge bool, err error) {
	info, err := c.callString(server, homeDatabase, "INFO", "keyspace")
	if err != nil {
		return false, false, err
	}
	for line := range strings.Lines(info) {
		database, keys, ok := keysIn(line)
		if ok && database == c.set.Refuge {
			keys -= own
			refuge = keys > 0 && !c.isDurable()
		}
		data = data || keys > 0
	}
	return data, refuge, nil
}

// keysIn parses a line of INFO keyspace, such as db0:keys=1,expires=0.
func keysIn(line string) (database, keys int, ok bool) {
	name, fields, ok := strings.Cut(strings.TrimSpace(line), ":keys=")
	if !ok {
		return 0, 0, false
	}
	count, _, _ := strings.Cut(fields, ",")
	database, err := strconv.Atoi(strings.TrimPrefix(name, "db"))
	keys, err2 := strconv.Atoi(count)
	return database, keys, err == nil && err2 == nil
}
