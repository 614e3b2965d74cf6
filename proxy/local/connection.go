package local

import (
	"bytes"
	"strings"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/proxy/users"
	"ringmain/resp"
)

// RedisVersion is the version that clients see until Ringmain knows the version of a server.
const RedisVersion = "7.0.15"

// ping answers PING [message].
func ping(_ *Answers, c *Call) {
	subscribeMode := c.Client.Subscribed && c.Client.Protocol == 2
	switch {
	case len(c.Args) <= 2 && subscribeMode: // in subscribe mode, the reply has the form of a message
		c.Out = redcon.AppendArray(c.Out, 2)
		c.bulk("pong")
		c.Out = redcon.AppendBulk(c.Out, bytes.Join(c.Args[1:], nil))
	case len(c.Args) == 1:
		c.Out = redcon.AppendString(c.Out, "PONG")
	case len(c.Args) == 2:
		c.Out = redcon.AppendBulk(c.Out, c.Args[1])
	default:
		c.Out = resp.AppendWrongArity(c.Out, c.Command.Name)
	}
}

func echo(_ *Answers, c *Call) { c.Out = redcon.AppendBulk(c.Out, c.Args[1]) }

func quit(_ *Answers, c *Call) {
	c.ok()
	c.Quit = true
}

func reset(_ *Answers, c *Call) {
	c.Client.Name, c.Client.Protocol, c.Client.Database, c.Client.User = "", 2, 0, nil
	c.ForceReply = c.Client.ReplyOff // CLIENT REPLY OFF does not suppress the reply to RESET, but CLIENT REPLY SKIP does
	c.Client.ReplyOff, c.Client.ReplySkip = false, false
	c.Out = redcon.AppendString(c.Out, "RESET")
}

// DatabaseNumber parses the argument of SELECT. text is the error's text, or "" if there is none.
func DatabaseNumber(arg []byte) (number int, text string) {
	switch n, ok := resp.ParseInteger(arg); {
	case !ok:
		return 0, resp.TextNotInteger
	case n != int64(int32(n)):
		return 0, resp.TextIntRange
	case n < 0:
		return 0, resp.TextDatabase
	default:
		return int(n), ""
	}
}

// auth answers AUTH [username] password. If there are no accounts, the default user needs no password.
func auth(a *Answers, c *Call) {
	name, password := []byte(users.Default), c.Args[1]
	switch {
	case len(c.Args) == 2 && a.UsersFor(c.Client) == nil:
		c.fail(resp.TextNoPassword)
		return
	case len(c.Args) > 3:
		c.fail(resp.TextSyntax)
		return
	case len(c.Args) == 3:
		name, password = c.Args[1], c.Args[2]
	}
	if a.authenticate(c, name, password) {
		c.ok()
	}
}

// authenticate logs the client in, or answers with an error and returns false.
func (a *Answers) authenticate(c *Call, name, password []byte) bool {
	accounts := a.UsersFor(c.Client)
	if accounts == nil && string(name) == users.Default {
		return true
	}
	var u *users.User
	if accounts != nil {
		u = accounts.Authenticate(name, password)
	}
	if u == nil {
		c.WrongPassword = true
		c.fail(resp.TextWrongPassword)
		return false
	}
	c.Client.User, c.Client.Password, c.LoggedIn = u, users.MarkOf(password), true
	return true
}

// hello answers HELLO [protover [AUTH username password] [SETNAME clientname]].
func hello(a *Answers, c *Call) {
	protocol, name := c.Client.Protocol, c.Client.Name
	if len(c.Args) > 1 {
		n, ok := resp.ParseInteger(c.Args[1])
		if !ok {
			c.fail(resp.TextProtocolVersion)
			return
		}
		if n != 2 && n != 3 {
			c.fail(resp.TextNoProtocol)
			return
		}
		if n == 3 && a.LacksRESP3() {
			c.fail(resp.TextNoProtocol + ": the servers behind this proxy only speak RESP2")
			return
		}
		protocol = int(n)
	}
	for rest := c.Args[min(2, len(c.Args)):]; len(rest) > 0; {
		switch {
		case len(rest) >= 3 && command.IsWord(rest[0], "auth"):
			if !a.authenticate(c, rest[1], rest[2]) {
				return
			}
			rest = rest[3:]
		case len(rest) >= 2 && command.IsWord(rest[0], "setname"):
			if !validName(rest[1]) {
				c.fail(resp.TextClientName)
				return
			}
			name = string(rest[1])
			rest = rest[2:]
		default:
			c.Out = resp.AppendHelloOption(c.Out, rest[0])
			return
		}
	}
	if a.UsersFor(c.Client) != nil && c.Client.User == nil {
		c.fail(resp.TextNoAuthHello)
		return
	}
	c.Client.Protocol, c.Client.Name = protocol, name
	a.appendHello(c)
}

// LacksRESP3 returns the result of OnlyRESP2, or false if that is nil.
func (a *Answers) LacksRESP3() bool { return a.OnlyRESP2 != nil && a.OnlyRESP2() }

// appendHello appends the reply to HELLO, which describes the server.
func (a *Answers) appendHello(c *Call) {
	c.Out = resp.AppendMap(c.Out, c.Client.Protocol, 7)
	c.bulk("server")
	c.bulk("redis")
	c.bulk("version")
	c.bulk(a.RedisVersion())
	c.bulk("proto")
	c.integer(int64(c.Client.Protocol))
	c.bulk("id")
	c.integer(c.Client.ID)
	c.bulk("mode")
	c.bulk("standalone")
	c.bulk("role")
	c.bulk(c.Client.helloRole())
	c.bulk("modules")
	c.Out = redcon.AppendArray(c.Out, 0)
}

func clientID(_ *Answers, c *Call) { c.integer(c.Client.ID) }

// maxName is the maximum length of a client's name, in bytes.
const maxName = 256

// validName reports whether Redis accepts a client's name: printable ASCII without spaces. An empty
// name removes the current one.
func validName(name []byte) bool {
	if len(name) > maxName {
		return false
	}
	for _, ch := range name {
		if ch < '!' || ch > '~' {
			return false
		}
	}
	return true
}

func clientSetName(_ *Answers, c *Call) {
	if !validName(c.Args[2]) {
		c.fail(resp.TextClientName)
		return
	}
	c.Client.Name = string(c.Args[2])
	c.ok()
}

func clientGetName(_ *Answers, c *Call) {
	if c.Client.Name == "" {
		c.Out = resp.AppendNull(c.Out, c.Client.Protocol)
		return
	}
	c.bulk(c.Client.Name)
}

func clientSetInfo(_ *Answers, c *Call) {
	option, value := strings.ToLower(string(c.Args[2])), c.Args[3]
	target := map[string]*string{"lib-name": &c.Client.LibName, "lib-ver": &c.Client.LibVer}[option]
	switch {
	case target == nil:
		c.fail("ERR Unrecognized option '" + string(c.Args[2]) + "'")
	case !validName(value):
		c.fail("ERR " + option + " cannot contain spaces, newlines or special characters.")
	default:
		*target = string(value)
		c.ok()
	}
}
