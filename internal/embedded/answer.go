package embedded

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"path"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	mini "github.com/alicebob/miniredis/v2/server"
	"github.com/tidwall/redcon"
)

// redisVersion is the version that miniredis reports in HELLO.
const redisVersion = "8.4.0"

// answer replies to the commands that miniredis does not support, and to those for which miniredis returns invented
// values. Even within a transaction, it replies at once, and only queues INFO. For all other commands, answer
// returns false, and the caller must pass them to miniredis.
func (c *conn) answer(name string, args []string) bool {
	switch name {
	case "HELLO":
		c.hello(args)
		return true
	case "INFO":
		if c.inMulti { // miniredis queues the text as it is now
			c.server.commands.Dispatch(c.peer, []string{"ECHO", c.server.info(args)})
		} else {
			c.verbatim(c.server.info(args))
		}
		return true
	case "XLEN":
		// If the key is not a stream, miniredis sends two replies. Only the first one is passed on.
		replies := c.server.capture(c.peer, append([]string{name}, args...)...)
		n, _ := redcon.ReadNextRESP(replies)
		c.peer.WriteRaw(string(replies[:n]))
		return true
	case "PTTL":
		c.pttl(args)
		return true
	case "CONFIG":
		if len(args) > 1 && strings.EqualFold(args[0], "GET") {
			c.configGet(args[1:])
			return true
		}
	case "CLIENT":
		if len(args) > 0 {
			return c.client(strings.ToUpper(args[0]), args[1:])
		}
	default:
		if refusal := refuse(name, args); refusal != "" {
			c.peer.WriteError(refusal)
			return true
		}
	}
	return false
}

// pttl answers PTTL without the time since the last tick, which miniredis would still count. So a key never expires before
// its PTTL has passed, on which the near cache relies.
func (c *conn) pttl(args []string) {
	s := c.server
	s.expiryMu.Lock()
	reply := s.capture(c.peer, append([]string{"PTTL"}, args...)...)
	late := time.Since(s.expiredUntil)
	s.expiryMu.Unlock()
	if _, left := redcon.ReadNextRESP(reply); left.Type == redcon.Integer && left.Int() > 0 && !s.precise {
		reply = redcon.AppendInt(nil, max(0, left.Int()-late.Milliseconds()-1))
	}
	c.peer.WriteRaw(string(reply))
}

// databases is the number of databases that clients can select.
const databases = 16

// settings has the parameters that CONFIG GET returns. According to them, the server evicts no keys, saves nothing to
// disk, and sends no notifications about keys.
var settings = [][2]string{
	{"appendonly", "no"}, {"databases", strconv.Itoa(databases)}, {"maxmemory", "0"}, {"maxmemory-policy", "noeviction"},
	{"notify-keyspace-events", ""}, {"save", ""},
}

// configGet answers CONFIG GET pattern [pattern …].
func (c *conn) configGet(patterns []string) {
	var found [][2]string
	for _, s := range settings {
		if slices.ContainsFunc(patterns, func(pattern string) bool {
			matches, err := path.Match(strings.ToLower(pattern), s[0])
			return matches && err == nil
		}) {
			found = append(found, s)
		}
	}
	c.peer.WriteMapLen(len(found))
	for _, s := range found {
		c.peer.WriteBulk(s[0])
		c.peer.WriteBulk(s[1])
	}
}

// client answers the subcommands of CLIENT that miniredis does not support. It returns false for all other subcommands.
func (c *conn) client(sub string, args []string) bool {
	switch {
	case sub == "ID" && len(args) == 0:
		c.peer.WriteInt(int(c.id))
	case sub == "SETINFO" && len(args) == 2:
		c.peer.WriteOK()
	case sub == "KILL" && len(args) == 2 && strings.EqualFold(args[0], "ID"):
		// The id is invalid, because conn.execute handles all commands with a valid id.
		c.peer.WriteError("ERR client-id should be greater than 0")
	default:
		return false
	}
	return true
}

// killTarget returns the id of the connection that a command must close. ok is false if the command is not a valid
// CLIENT KILL ID.
func killTarget(name string, args []string) (id int64, ok bool) {
	if name != "CLIENT" || len(args) != 4 ||
		!strings.EqualFold(args[1], "KILL") || !strings.EqualFold(args[2], "ID") {
		return 0, false
	}
	id, err := strconv.ParseInt(args[3], 10, 64)
	return id, err == nil && id > 0
}

// killOther closes another connection to the same server, and returns the number of closed connections. If commands have
// arrived on the closed connection, but were not executed yet, they are dropped, as in Redis.
func (c *conn) killOther(id int64) int {
	other := c.server.find(id)
	if other == nil || other == c {
		return 0
	}
	other.kill()
	c.server.forget(other)
	return 1
}

// hello replies to HELLO like miniredis, but with the id of this connection. If the command has no arguments, the
// protocol version stays the same.
func (c *conn) hello(args []string) {
	if len(args) == 0 {
		args = []string{"2"}
		if c.peer.Resp3 {
			args[0] = "3"
		}
	}
	reply := c.server.capture(c.peer, append([]string{"HELLO"}, args...)...)
	id := fmt.Sprintf("$2\r\nid\r\n:%d\r\n", c.id)
	c.peer.WriteRaw(strings.Replace(string(reply), "$2\r\nid\r\n:42\r\n", id, 1))
}

// capture makes miniredis execute a command for a client, and returns the reply as bytes.
func (s *server) capture(client *mini.Peer, args ...string) []byte {
	var replies bytes.Buffer
	recorder := mini.NewPeer(bufio.NewWriter(&replies))
	recorder.Ctx, recorder.Resp3 = client.Ctx, client.Resp3
	s.commands.Dispatch(recorder, args)
	recorder.Flush()
	client.Ctx, client.Resp3 = recorder.Ctx, recorder.Resp3
	return replies.Bytes()
}

// keysIn returns the number of keys in a database.
func (s *server) keysIn(database int) int {
	client := &mini.Peer{}
	s.capture(client, "SELECT", strconv.Itoa(database))
	_, r := redcon.ReadNextRESP(s.capture(client, "DBSIZE"))
	return int(r.Int())
}

// verbatim writes a text in the form that Redis uses for INFO.
func (c *conn) verbatim(text string) {
	if !c.peer.Resp3 {
		c.peer.WriteBulk(text)
		return
	}
	c.peer.WriteRaw(fmt.Sprintf("=%d\r\ntxt:%s\r\n", len("txt:")+len(text), text))
}

// info returns the requested sections of INFO, or all sections if the client has requested none. Unknown sections are
// empty.
func (s *server) info(sections []string) string {
	up := int(time.Since(s.started) / time.Second)
	port := s.addr()[strings.LastIndexByte(s.addr(), ':')+1:]
	known := []struct{ name, text string }{
		{"server", "# Server\r\nredis_version:" + redisVersion + "\r\nredis_mode:standalone\r\n" +
			"os:" + runtime.GOOS + " " + runtime.GOARCH + "\r\n" +
			fmt.Sprintf("process_id:%d\r\nrun_id:%s\r\ntcp_port:%s\r\n", os.Getpid(), s.runID, port) +
			fmt.Sprintf("uptime_in_seconds:%d\r\nuptime_in_days:%d\r\n", up, up/86400)},
		{"clients", fmt.Sprintf("# Clients\r\nconnected_clients:%d\r\n", s.clients())},
		{"memory", "# Memory\r\nmaxmemory:0\r\nmaxmemory_policy:noeviction\r\n"},
		{"persistence", "# Persistence\r\naof_enabled:0\r\n"},
		{"stats", fmt.Sprintf("# Stats\r\ntotal_commands_processed:%d\r\n", s.commands.TotalCommands())},
		{"replication", "# Replication\r\nrole:master\r\nconnected_slaves:0\r\n"},
	}
	if len(sections) == 0 || isRequested("keyspace", sections) { // counting the keys takes many commands
		known = append(known, struct{ name, text string }{"keyspace", s.keyspace()})
	}
	var texts []string
	for _, k := range known {
		if len(sections) == 0 || isRequested(k.name, sections) {
			texts = append(texts, k.text)
		}
	}
	return strings.Join(texts, "\r\n")
}

// keyspace returns the section keyspace of INFO. miniredis does not say how many keys have a TTL, so this number is
// always 0.
func (s *server) keyspace() string {
	text := "# Keyspace\r\n"
	for database := range databases {
		if n := s.keysIn(database); n > 0 {
			text += fmt.Sprintf("db%d:keys=%d,expires=0,avg_ttl=0\r\n", database, n)
		}
	}
	return text
}

// isRequested reports whether the arguments of INFO select the section with this name.
func isRequested(name string, sections []string) bool {
	for _, s := range sections {
		switch strings.ToLower(s) {
		case name, "default", "all", "everything":
			return true
		}
	}
	return false
}

const (
	// maxRandom is the maximum number of elements in a reply to commands such as SRANDMEMBER, if the same element can
	// occur several times.
	maxRandom = 1 << 20

	tooLong     = "ERR string exceeds maximum allowed size (proto-max-bulk-len)"
	outOfRange  = "ERR value is out of range"
	notAnOffset = "ERR bit offset is not an integer or out of range"
)

// refuse returns an error for a command that would make miniredis allocate far too much memory. Such a command would
// end the whole process, including Ringmain. For all other commands, refuse returns "".
func refuse(name string, args []string) string {
	if len(args) < 2 {
		return ""
	}
	n, err := strconv.Atoi(args[1])
	if err != nil {
		return ""
	}
	switch name {
	case "SETRANGE":
		if len(args) == 3 && n > maxBulk-len(args[2]) {
			return tooLong
		}
	case "SETBIT":
		if n >= maxBulk*8 {
			return notAnOffset
		}
	case "SRANDMEMBER", "HRANDFIELD", "ZRANDMEMBER":
		if n < -maxRandom {
			return outOfRange
		}
	}
	return ""
}
