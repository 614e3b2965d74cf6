package simredis

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

func runPing(c *client, args [][]byte) {
	text := ""
	if len(args) == 2 {
		text = string(args[1])
	}
	switch {
	case len(args) > 2:
		c.fail(wrongArity("ping"))
	case c.subscriptions() > 0 && c.proto == 2:
		c.array(2)
		c.text("pong")
		c.text(text)
	case len(args) == 1:
		c.simple("PONG")
	default:
		c.text(text)
	}
}

func runEcho(c *client, args [][]byte) { c.text(string(args[1])) }

func runQuit(c *client, _ [][]byte) {
	c.ok()
	c.close()
}

// runReset resets the client to the state of a new connection.
func runReset(c *client, _ [][]byte) {
	c.multi, c.tracking = nil, nil
	c.unwatch()
	c.channels, c.patterns, c.shards = nil, nil, nil
	c.replyOff, c.skipNext = false, false
	c.proto, c.db, c.name = 2, 0, ""
	c.authed = c.s.options.Password == ""
	c.user = defaultUser
	c.simple("RESET")
}

func runSelect(c *client, args [][]byte) {
	n, ok := integer(args[1])
	switch {
	case !ok:
		c.fail(errInteger)
	case n < 0 || n >= databases:
		c.fail("ERR DB index is out of range")
	default:
		c.db = int(n)
		c.ok()
	}
}

func runAuth(c *client, args [][]byte) {
	user, password := "default", args[len(args)-1]
	if len(args) == 3 {
		user = string(args[1])
	}
	switch {
	case len(args) > 3:
		c.fail(errSyntax)
	case len(args) == 2 && c.s.options.Password == "":
		c.fail("ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?")
	case !c.login(user, string(password)):
		c.fail(errWrongPass)
	default:
		c.ok()
	}
}

// login checks a password. If the server has no password, the default user can send any.
func (c *client) login(user, password string) bool {
	valid := password != "" && password == c.s.users[user]
	if user == defaultUser {
		valid = c.s.options.Password == "" || password == c.s.options.Password
	}
	if valid {
		c.authed = true
		c.user = user
	}
	return valid
}

func runHello(c *client, args [][]byte) {
	proto := c.proto
	words := args[1:]
	if len(words) > 0 {
		n, ok := integer(words[0])
		if !ok {
			c.fail("ERR Protocol version is not an integer or out of range")
			return
		}
		if n != 2 && n != 3 {
			c.fail("NOPROTO unsupported protocol version")
			return
		}
		proto, words = int(n), words[1:]
	}
	name := c.name
	for len(words) > 0 {
		switch word := strings.ToLower(string(words[0])); {
		case word == "auth" && len(words) >= 3:
			if !c.login(string(words[1]), string(words[2])) {
				c.fail(errWrongPass)
				return
			}
			words = words[3:]
		case word == "setname" && len(words) >= 2:
			if name = string(words[1]); !validName(name) {
				c.fail(errName)
				return
			}
			words = words[2:]
		default:
			c.fail("ERR Syntax error in HELLO option '" + string(words[0]) + "'")
			return
		}
	}
	if !c.authed {
		c.fail("NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time")
		return
	}
	c.proto, c.name = proto, name
	c.greet()
}

// greet sends the reply to HELLO.
func (c *client) greet() {
	c.pairs(7)
	c.text("server")
	c.text("redis")
	c.text("version")
	c.text(version)
	c.text("proto")
	c.integer(int64(c.proto))
	c.text("id")
	c.integer(c.id)
	c.text("mode")
	c.text(c.s.mode())
	c.text("role")
	if c.s.primary == "" {
		c.text("master")
	} else {
		c.text("replica")
	}
	c.text("modules")
	c.array(0)
}

// runInfo implements INFO. The reply only has the sections server, replication, commandstats and keyspace.
func runInfo(c *client, args [][]byte) {
	wanted := func(section string) bool {
		return len(args) == 1 || slices.ContainsFunc(args[1:], func(arg []byte) bool {
			word := strings.ToLower(string(arg))
			return word == section || word == "default" || word == "all" || word == "everything"
		})
	}
	var text strings.Builder
	begin := func(title string) {
		if text.Len() > 0 {
			text.WriteString("\r\n")
		}
		text.WriteString("# " + title + "\r\n")
	}
	if wanted("server") {
		uptime := int64(c.s.loop.Now().Sub(c.s.started).Seconds())
		fmt.Fprintf(&text, "# Server\r\nredis_version:%s\r\nredis_mode:%s\r\nprocess_id:1\r\nrun_id:%s\r\nuptime_in_seconds:%d\r\nuptime_in_days:%d\r\n",
			version, c.s.mode(), c.s.runID, uptime, uptime/86400)
		text.WriteString("config_file:\r\n")
	}
	if c.s.Policy != "" && wanted("memory") {
		begin("Memory")
		fmt.Fprintf(&text, "maxmemory:%d\r\nmaxmemory_policy:%s\r\n", 1<<30, c.s.Policy)
	}
	if c.s.tellsOfDisk() && wanted("persistence") {
		begin("Persistence")
		c.s.writePersistence(&text)
	}
	if len(args) > 1 && wanted("stats") {
		begin("Stats")
		c.s.writeStats(&text)
	}
	if wanted("replication") {
		begin("Replication")
		c.s.writeReplication(&text)
	}
	if len(args) > 1 && wanted("commandstats") {
		begin("Commandstats")
		for _, name := range slices.Sorted(maps.Keys(c.s.calls)) {
			fmt.Fprintf(&text, "cmdstat_%s:calls=%d,usec=0\r\n", name, c.s.calls[name])
		}
	}
	if wanted("keyspace") {
		begin("Keyspace")
		for db, keys := range c.s.dbs {
			if len(keys) > 0 {
				fmt.Fprintf(&text, "db%d:keys=%d,expires=%d,avg_ttl=0\r\n", db, len(keys), keys.withLifetime())
			}
		}
	}
	c.verbatim(text.String())
}
