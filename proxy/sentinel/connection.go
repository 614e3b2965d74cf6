package sentinel

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ringmain/internal/command"
	"ringmain/proxy/local"
	"ringmain/resp"
)

// This file has the subcommands of CLIENT and ACL. A client sees and changes only its own connection.

var clientCommands = map[string]handler{
	"caching":      {arity: 3, run: (*Client).answerLocally},
	"getname":      {arity: 2, run: (*Client).answerLocally},
	"getredir":     {arity: 2, run: (*Client).answerLocally},
	"help":         {arity: 2, run: (*Client).help},
	"id":           {arity: 2, run: (*Client).answerLocally},
	"info":         {arity: 2, run: (*Client).clientInfo},
	"list":         {arity: -2, run: (*Client).clientList},
	"no-evict":     {arity: 3, run: (*Client).noEvict},
	"reply":        {arity: 3, run: (*Client).answerLocally},
	"setinfo":      {arity: 4, run: (*Client).answerLocally},
	"setname":      {arity: 3, run: (*Client).setName},
	"tracking":     {arity: -3, run: (*Client).tracking},
	"trackinginfo": {arity: 2, run: (*Client).answerLocally},

	"kill":    {arity: -2},
	"pause":   {arity: -2},
	"unblock": {arity: -2},
	"unpause": {arity: -2},
}

var aclCommands = map[string]handler{
	"help":   {arity: 2, run: (*Client).help},
	"whoami": {arity: 2, run: (*Client).answerLocally},

	"deluser": {arity: -2},
	"load":    {arity: -2},
	"save":    {arity: -2},
	"setuser": {arity: -2},
}

// answerLocally answers like a listener for keys. The command's handler in package local must need nothing but the client's state.
func (c *Client) answerLocally(args [][]byte) {
	call := local.Call{Command: command.Lookup(args), Args: args, Client: &c.state, Out: c.out}
	c.loop.answers.Answer(&call)
	c.out = call.Out
	c.silent = c.silent && !call.ForceReply
}

func (c *Client) setName(args [][]byte) {
	if c.rename(args[2]) {
		c.ok(nil)
	}
}

// rename sets the client's name, or answers with an error and returns false.
func (c *Client) rename(name []byte) bool {
	if slices.ContainsFunc(name, func(b byte) bool { return b < '!' || b > '~' }) {
		c.fail(resp.TextClientName)
		return false
	}
	c.state.Name = string(name)
	return true
}

// noEvict only sets the flag in CLIENT INFO. In Redis, it concerns memory, and here it does not keep an idle client its place.
func (c *Client) noEvict(args [][]byte) {
	if c.answerLocally(args); !resp.IsError(c.out) {
		c.noEvictFlag = command.IsWord(args[2], "on")
	}
}

// tracking answers CLIENT TRACKING. A Sentinel has no keys, so no invalidation follows.
func (c *Client) tracking(args [][]byte) {
	wanted, redirect, text := local.ParseTracking(args[2:], c.state.Tracking)
	switch {
	case redirect != 0 && redirect != c.state.ID:
		c.fail(local.ErrNoTarget)
	case text != "":
		c.fail(text)
	case wanted != nil && (len(wanted.Prefixes) > maxPrefixes || len(bytes.Join(wanted.Prefixes, nil)) > maxPrefixBytes):
		c.fail(fmt.Sprintf("ERR a client of this Sentinel can track %d prefixes of %d bytes in all: it has no keys, so leave PREFIX out",
			maxPrefixes, maxPrefixBytes))
	default:
		c.state.Tracking = wanted
		c.ok(nil)
	}
}

func (c *Client) clientInfo([][]byte) {
	c.out = resp.AppendVerbatim(c.out, c.state.Protocol, c.line("client|info"))
}

// clientList lists at most the client itself, because the listener usually needs no login.
func (c *Client) clientList(args [][]byte) {
	kind := local.NormalClient
	if c.subscriptions() > 0 {
		kind = local.PubSubClient
	}
	switch filter, text := local.ParseClientFilter(args[2:]); {
	case text != "":
		c.fail(text)
	case filter.Matches(&c.state, kind, c.remote, c.conn.LocalAddr()):
		c.out = resp.AppendVerbatim(c.out, c.state.Protocol, c.line("client|list"))
	default:
		c.out = resp.AppendVerbatim(c.out, c.state.Protocol, "")
	}
}

// line returns the client's line in CLIENT LIST, with the fields of Redis 7.0 and those of CLIENT SETINFO.
func (c *Client) line(current string) string {
	s, flags := &c.state, ""
	for _, f := range []struct {
		letter string
		set    bool
	}{
		{"P", c.subscriptions() > 0}, {"t", s.Tracking != nil}, {"B", s.Tracking != nil && s.Tracking.Broadcast},
		{"U", strings.HasPrefix(c.conn.LocalAddr(), "unix:")}, {"e", c.noEvictFlag},
	} {
		if f.set {
			flags += f.letter
		}
	}
	input, output := c.conn.Kept(), c.conn.Buffered()
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=-1 name=%s age=%d idle=0 flags=%s db=0 sub=%d psub=%d ssub=0 multi=-1 "+
		"qbuf=%d qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=%d oll=0 omem=0 tot-mem=%d events=r "+
		"cmd=%s user=%s redir=%d resp=%d lib-name=%s lib-ver=%s\n",
		s.ID, c.remote, c.conn.LocalAddr(), s.Name, (c.loop.events.Elapsed()-c.opened)/time.Second, cmp.Or(flags, "N"), len(c.channels), len(c.patterns),
		input, output, input+output, current, s.UserName(), s.Tracking.Redirection(), s.Protocol, s.LibName, s.LibVer)
}
