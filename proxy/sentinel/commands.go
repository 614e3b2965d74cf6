package sentinel

import (
	"strings"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/proxy/users"
	"ringmain/resp"
)

// handler is a command or subcommand.
type handler struct {
	// arity counts all words, as in Redis. If it is negative, it is the minimum.
	arity int
	// run is nil if the command is refused, or needs a subcommand.
	run         func(c *Client, args [][]byte)
	subcommands map[string]handler
	// beforeLogin and whileSubscribed say when the command is allowed besides.
	beforeLogin, whileSubscribed bool
	// since and summary describe a command that package command does not have.
	since, summary string
}

func (h handler) accepts(words int) bool { return words == h.arity || h.arity < 0 && words >= -h.arity }

var commands = map[string]handler{
	"acl":          {arity: -2, subcommands: aclCommands},
	"auth":         {arity: -2, run: (*Client).auth, beforeLogin: true},
	"client":       {arity: -2, subcommands: clientCommands},
	"command":      {arity: -1, run: (*Client).commandInfo, subcommands: commandCommands},
	"hello":        {arity: -1, run: (*Client).hello, beforeLogin: true},
	"info":         {arity: -1, run: (*Client).info},
	"ping":         {arity: -1, run: (*Client).ping, whileSubscribed: true},
	"psubscribe":   {arity: -2, run: (*Client).psubscribe, whileSubscribed: true},
	"publish":      {arity: 3},
	"punsubscribe": {arity: -1, run: (*Client).punsubscribe, whileSubscribed: true},
	"quit":         {arity: -1, run: (*Client).ok, beforeLogin: true, whileSubscribed: true},
	"role":         {arity: 1, run: (*Client).role},
	"sentinel":     {arity: -2, subcommands: sentinelCommands, since: "2.8.4", summary: "A container for commands that find a proxy"},
	"shutdown":     {arity: -1},
	"subscribe":    {arity: -2, run: (*Client).subscribe, whileSubscribed: true},
	"unsubscribe":  {arity: -1, run: (*Client).unsubscribe, whileSubscribed: true},
}

// execute answers a request that has at least one word.
func (c *Client) execute(args [][]byte) {
	name := strings.ToLower(string(args[0]))
	if name == "post" || name == "host:" {
		c.loop.logins.WrongProtocol(c)
		return
	}
	c.active = c.loop.events.Elapsed()
	c.silent, c.state.ReplySkip = c.state.ReplyOff || c.state.ReplySkip, false
	c.dispatch(name, args)
	if t := c.state.Tracking; t != nil && name != "client" {
		t.Caching = false
	}
	if resp.IsError(c.out) {
		c.budget.errors.Add(1)
	} else if strings.HasSuffix(name, "subscribe") { // confirmations are pushes, which CLIENT REPLY does not suppress
		c.silent = false
	}
	if !c.silent {
		c.conn.Write(c.out)
	}
	c.out = nil
	if name == "quit" {
		c.End()
	}
}

// dispatch checks a request in the order of Redis, and appends its reply. name is its first word in lower case.
func (c *Client) dispatch(name string, args [][]byte) {
	h, known := commands[name]
	if !known {
		c.out = resp.AppendUnknownCommand(c.out, args)
		return
	}
	if h.subcommands != nil && len(args) > 1 {
		word := strings.ToLower(string(args[1]))
		if h, known = h.subcommands[word]; !known {
			c.out = resp.AppendUnknownSubcommand(c.out, strings.ToUpper(name), args[1])
			return
		}
		name += "|" + word
	}
	switch {
	case !h.accepts(len(args)):
		c.out = resp.AppendWrongArity(c.out, name)
	case c.needsLogin && !h.beforeLogin:
		c.fail(resp.TextNoAuth)
	case c.isInSubscribeMode() && !h.whileSubscribed:
		c.fail("ERR Can't execute '" + name + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT are allowed in this context")
	case h.run == nil:
		c.refuse()
	default:
		h.run(c, args)
		c.budget.commands.Add(1)
	}
}

func (c *Client) ok([][]byte)      { c.out = redcon.AppendOK(c.out) }
func (c *Client) fail(text string) { c.out = redcon.AppendError(c.out, text) }

func (c *Client) bulks(texts ...string) {
	for _, text := range texts {
		c.out = redcon.AppendBulkString(c.out, text)
	}
}

// refuse answers the commands that would change a real Sentinel, or affect its other clients.
func (c *Client) refuse() {
	c.fail("ERR this Sentinel is a Ringmain proxy, which clients cannot change: edit its configuration, or run ringmain failover")
}

func (c *Client) ping(args [][]byte) {
	text := ""
	if len(args) > 1 {
		text = string(args[1])
	}
	switch {
	case len(args) > 2:
		c.out = resp.AppendWrongArity(c.out, "ping")
	case c.isInSubscribeMode():
		c.out = resp.AppendCommand(c.out, "pong", text)
	case len(args) == 2:
		c.bulks(text)
	default:
		c.out = redcon.AppendString(c.out, "PONG")
	}
}

func (c *Client) auth(args [][]byte) {
	switch {
	case len(args) > 3:
		c.fail(resp.TextSyntax)
	case len(args) == 3:
		if c.authenticate(args[1], args[2]) {
			c.ok(nil)
		}
	case c.settings().Users == nil:
		c.fail(resp.TextNoPassword)
	case c.authenticate([]byte(users.Default), args[1]):
		c.ok(nil)
	}
}

// authenticate logs the client in, or answers with an error and returns false.
func (c *Client) authenticate(name, password []byte) bool {
	accounts := c.settings().Users
	if accounts == nil && string(name) == users.Default {
		return true
	}
	if accounts != nil {
		if u := accounts.Authenticate(name, password); u != nil {
			c.state.User, c.state.Password = u, users.MarkOf(password)
			c.loop.logins.NoteLogin(c)
			c.needsLogin = false
			return true
		}
	}
	c.loop.logins.WrongPassword(c)
	c.fail(resp.TextWrongPassword)
	return false
}

// hello answers HELLO [protover [AUTH username password] [SETNAME clientname]].
func (c *Client) hello(args [][]byte) {
	protocol := c.state.Protocol
	if len(args) > 1 {
		n, isNumber := resp.ParseInteger(args[1])
		if !isNumber {
			c.fail(resp.TextProtocolVersion)
			return
		}
		if n != 2 && n != 3 {
			c.fail(resp.TextNoProtocol)
			return
		}
		protocol = int(n)
	}
	if !c.helloOptions(args[min(2, len(args)):]) {
		return
	}
	if c.needsLogin {
		c.fail(resp.TextNoAuthHello)
		return
	}
	c.state.Protocol = protocol
	c.out = resp.AppendMap(c.out, protocol, 6)
	c.bulks("server", "redis", "version", c.loop.answers.RedisVersion(), "proto")
	c.out = redcon.AppendInt(c.out, int64(protocol))
	c.bulks("id")
	c.out = redcon.AppendInt(c.out, c.state.ID)
	c.bulks("mode", "sentinel", "modules")
	c.out = redcon.AppendArray(c.out, 0)
}

// helloOptions applies the options of HELLO, or answers with an error and returns false.
func (c *Client) helloOptions(rest [][]byte) (ok bool) {
	for ok = true; ok && len(rest) > 0; {
		switch {
		case len(rest) >= 3 && command.IsWord(rest[0], "auth"):
			ok, rest = c.authenticate(rest[1], rest[2]), rest[3:]
		case len(rest) >= 2 && command.IsWord(rest[0], "setname"):
			ok, rest = c.rename(rest[1]), rest[2:]
		default:
			c.out = resp.AppendHelloOption(c.out, rest[0])
			return false
		}
	}
	return ok
}

func (c *Client) role([][]byte) {
	c.out = redcon.AppendArray(c.out, 2)
	c.bulks("sentinel")
	c.out = redcon.AppendArray(c.out, len(c.loop.view.Masters))
	for _, m := range c.loop.view.Masters {
		c.bulks(m.Name)
	}
}
