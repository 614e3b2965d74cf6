package settings

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/proxy/local"
	"ringmain/proxy/session"
	"ringmain/resp"
)

// change is a CONFIG SET on all servers of a pool, in three rounds. The first reads the old values, and so finds servers that are
// down before anything changes. The second sets the new ones. The third undoes this if a server has refused, and otherwise checks
// that no other CONFIG SET has come in between. In a managed pool, share follows.
type change struct {
	pairs    []string // each name, in lower case, is followed by its value
	set      []byte   // the request as the client wrote it, because errors quote the names
	servers  []*member
	database int
	managed  bool
	done     func(failure []byte)

	pending int    // replies of the current round
	next    func() // follows the current round
}

// member is a server's part in a change. It implements backend.Receiver.
type member struct {
	c         *change
	server    *backend.Server
	name      string // quoted
	old       map[string]string
	reply     []byte // in the latest round
	failed    bool   // reply is not from the server
	uncertain bool   // reply is a failure after which the server may have executed the request
}

// Change sets parameters on all servers of the session's default pool, or on none. pairs has each name followed by its value. done
// gets nil or the error reply, perhaps before Change returns. The error is UNCERTAIN if the servers may differ now. The change
// continues if the client leaves.
func Change(s *session.Session, pairs []string, done func(failure []byte)) {
	places := s.Servers().Snapshot().AllPlaces(s.Scope())
	c := &change{pairs: slices.Clone(pairs), set: configRequest("SET", pairs), database: int(places.Database), done: done}
	c.managed = s.Servers().Keeping(places.First).Managed
	for i := 0; i < len(pairs); i += 2 {
		c.pairs[i] = strings.ToLower(pairs[i])
	}
	for i := range places.Count {
		server := s.Servers().Server(places.Place(i).Server)
		c.servers = append(c.servers, &member{c: c, server: server, name: strconv.Quote(server.Name())})
	}
	c.read(c.setAll)
}

func configRequest(subcommand string, args []string) []byte {
	return resp.AppendCommand(nil, append([]string{"CONFIG", subcommand}, args...)...)
}

// round sends each of these servers its request, and calls next when all have answered or failed.
func (c *change) round(servers []*member, mayWrite bool, request func(*member) []byte, next func()) {
	c.pending, c.next = len(servers)+1, next
	for _, m := range servers {
		m.reply, m.failed, m.uncertain = nil, false, false
		m.server.Conn(2, c.database).Send(m, 0, request(m), mayWrite, false)
	}
	c.answered()
}

func (c *change) answered() {
	if c.pending--; c.pending == 0 {
		c.next()
	}
}

// Reply implements backend.Receiver.
func (m *member) Reply(_ uint64, b []byte, last bool) {
	if len(m.reply)+len(b) <= maxSettingsReply {
		m.reply = append(m.reply, b...)
	}
	if last {
		m.c.answered()
	}
}

// Failed implements backend.Receiver.
func (m *member) Failed(_ uint64, f *backend.Failure) {
	m.reply, m.failed, m.uncertain = f.AppendReply(nil), true, f.Uncertain
	m.c.answered()
}

func (m *member) agreed() bool { return string(m.reply) == string(session.ReplyOK) }

// problem returns the text of the server's error, cut to a length that fits into another error.
func (m *member) problem() string {
	text, ok := resp.ErrorText(m.reply)
	if !ok {
		return "ERR unexpected reply to CONFIG"
	}
	return string(text[:min(len(text), session.MaxReason)])
}

// read asks all servers for all their settings: before Redis 7, CONFIG GET takes only one pattern.
func (c *change) read(next func()) {
	c.round(c.servers, false, func(*member) []byte { return settingsRequest }, next)
}

// setAll follows the first round.
func (c *change) setAll() {
	for _, m := range c.servers {
		var ok bool
		if m.old, ok = local.ReadSettings(m.reply); !ok {
			c.fail("%s (node %s; CONFIG SET has changed nothing)", m.problem(), m.name)
			return
		}
		for pair := range slices.Chunk(c.pairs, 2) {
			if _, known := m.old[pair[0]]; !known {
				c.fail("ERR node %s does not have the setting '%s'; CONFIG SET has changed nothing", m.name, pair[0])
				return
			}
		}
	}
	c.round(c.servers, true, func(*member) []byte { return c.set }, c.conclude)
}

// conclude follows the second round.
func (c *change) conclude() {
	i := slices.IndexFunc(c.servers, func(m *member) bool { return !m.agreed() })
	if i < 0 {
		c.read(c.compare)
		return
	}
	if lost := slices.IndexFunc(c.servers, func(m *member) bool { return m.uncertain }); lost >= 0 {
		c.failUncertain("node " + c.servers[lost].name + " has not confirmed it")
		return
	}
	problem, name := c.servers[i].problem(), c.servers[i].name
	changed := slices.DeleteFunc(slices.Clone(c.servers), func(m *member) bool { return !m.agreed() })
	if len(changed) == 0 { // such as an invalid value
		c.fail("%s", problem)
		return
	}
	c.round(changed, true, c.undo, func() {
		if stuck := slices.IndexFunc(changed, func(m *member) bool { return !m.agreed() }); stuck >= 0 {
			c.failUncertain("node " + name + " has refused it, and node " + changed[stuck].name + " has not undone it")
			return
		}
		c.fail("%s (node %s; CONFIG SET was undone on the other nodes)", problem, name)
	})
}

// undo returns the request that gives a server its old values.
func (c *change) undo(m *member) []byte {
	pairs := slices.Clone(c.pairs)
	for i := 0; i < len(pairs); i += 2 {
		pairs[i+1] = m.old[pairs[i]]
	}
	return configRequest("SET", pairs)
}

// compare follows the third round. Servers normalise values, so they are compared with each other.
func (c *change) compare() {
	var first map[string]string
	for _, m := range c.servers {
		values, ok := local.ReadSettings(m.reply)
		if !ok {
			c.failUncertain("node " + m.name + " has not confirmed it")
			return
		}
		if first == nil {
			first = values
		}
		for pair := range slices.Chunk(c.pairs, 2) {
			if name := pair[0]; !local.SameSetting(name, first[name], values[name]) {
				c.failUncertain("node " + m.name + " has another value for '" + name + "', perhaps from a second CONFIG SET")
				return
			}
		}
	}
	c.share()
}

func (c *change) fail(format string, args ...any) {
	c.done(redcon.AppendError(nil, fmt.Sprintf(format, args...)))
}

func (c *change) failUncertain(cause string) {
	c.fail("UNCERTAIN the servers may differ after CONFIG SET, because %s: send it again", cause)
}
