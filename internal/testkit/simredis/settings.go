package simredis

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
)

const defaultUser = "default"

// settings has what commands can change and a restart forgets, unless the test has called SaveSettings.
type settings struct {
	users                        map[string]string // passwords by name, without the default user; users may do everything
	primary                      string            // the address of REPLICAOF, or ""
	primaryUser, primaryPassword string            // masteruser and masterauth
	priority                     string            // replica-priority, or "" for its default
}

func (s settings) clone() settings {
	s.users = maps.Clone(s.users)
	return s
}

// SaveSettings is CONFIG REWRITE: later processes begin with the present users, masteruser, masterauth and REPLICAOF.
func (s *Server) SaveSettings() { s.saved = s.settings.clone() }

// HasLogin reports whether masterauth is set.
func (s *Server) HasLogin() bool { return s.primaryPassword != "" }

// SetPriority is CONFIG SET replica-priority.
func (s *Server) SetPriority(value string) { s.priority = value }

// Priority returns what SetPriority has set in the latest process, or "".
func (s *Server) Priority() string { return s.priority }

// SaveUsers is ACL SAVE: later processes begin with the present users.
func (s *Server) SaveUsers() { s.saved.users = maps.Clone(s.users) }

var configCommands = map[string]command{
	"get": {arity: -3, loading: true, noScript: true, run: runConfigGet},
	"set": {arity: -4, loading: true, noScript: true, run: runConfigSet},
}

func runConfigGet(c *client, args [][]byte) {
	var found []string
	parameters := [][]string{
		{"databases", strconv.Itoa(cmp.Or(c.s.Databases, databases))}, {"masteruser", c.s.primaryUser}, {"masterauth", c.s.primaryPassword},
		{"busy-reply-threshold", "5000"}, {"repl-diskless-load", "disabled"}, {"replica-priority", cmp.Or(c.s.priority, "100")},
	}
	if c.s.SyncsAlways {
		parameters = append(parameters, [][]string{{"appendonly", "yes"}, {"appendfsync", "always"}, {"no-appendfsync-on-rewrite", "no"}}...)
	}
	for _, parameter := range parameters {
		wanted := func(pattern []byte) bool { return matches(strings.ToLower(string(pattern)), parameter[0]) }
		if slices.ContainsFunc(args[2:], wanted) {
			found = append(found, parameter...)
		}
	}
	c.pairs(len(found) / 2)
	for _, word := range found {
		c.text(word)
	}
}

// runConfigSet implements CONFIG SET for masteruser and masterauth.
func runConfigSet(c *client, args [][]byte) {
	if len(args)%2 != 0 {
		c.fail(errSyntax)
		return
	}
	next := c.s.settings
	for pair := range slices.Chunk(args[2:], 2) {
		switch strings.ToLower(string(pair[0])) {
		case "masteruser":
			next.primaryUser = string(pair[1])
		case "masterauth":
			next.primaryPassword = string(pair[1])
		default:
			c.fail("ERR Unknown option or number of arguments for CONFIG SET - '" + string(pair[0]) + "'")
			return
		}
	}
	c.s.settings = next
	c.ok()
}

var aclCommands = map[string]command{
	"deluser": {arity: -3, loading: true, noScript: true, run: runDelUser},
	"dryrun":  {arity: -4, loading: true, noScript: true, run: runDryRun},
	"setuser": {arity: -3, loading: true, noScript: true, run: runSetUser},
	"users":   {arity: 2, loading: true, noScript: true, run: runUsers},
	"whoami":  {arity: 2, loading: true, noScript: true, run: func(c *client, _ [][]byte) { c.text(c.user) }},
}

// runSetUser implements ACL SETUSER. A user has one password, and all rules but "reset" and ">password" are ignored.
func runSetUser(c *client, args [][]byte) {
	if c.s.users == nil {
		c.s.users = map[string]string{}
	}
	password := c.s.users[string(args[2])]
	for _, rule := range args[3:] {
		if text, isPassword := strings.CutPrefix(string(rule), ">"); isPassword {
			password = text
		} else if text == "reset" {
			password = ""
		}
	}
	c.s.users[string(args[2])] = password
	c.ok()
}

func runDelUser(c *client, args [][]byte) {
	n := int64(0)
	for _, word := range args[2:] {
		name := string(word)
		if _, exists := c.s.users[name]; exists {
			delete(c.s.users, name)
			c.killAll(killFilter{user: name})
			n++
		}
	}
	c.integer(n)
}

func runDryRun(c *client, args [][]byte) {
	name := string(args[2])
	if _, exists := c.s.users[name]; !exists && name != defaultUser {
		c.fail("ERR User '" + name + "' not found")
		return
	}
	c.ok()
}

func runUsers(c *client, _ [][]byte) {
	names := append(slices.Collect(maps.Keys(c.s.users)), defaultUser)
	slices.Sort(names)
	c.array(len(names))
	for _, name := range names {
		c.text(name)
	}
}
