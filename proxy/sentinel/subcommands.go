package sentinel

import (
	"slices"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/resp"
)

// This file lists the subcommands of SENTINEL. Those with "primary" are Valkey's.

var sentinelCommands = map[string]handler{
	"ckquorum":                 {arity: 3, run: named((*Client).checkQuorum), since: "2.8.4", summary: "Checks that a failover is possible"},
	"config":                   {arity: -3, run: (*Client).config, since: "6.2.0", summary: "Returns settings with GET <pattern>"},
	"get-master-addr-by-name":  {arity: 3, run: (*Client).masterAddress, since: "2.8.4", summary: "Returns the address of the proxy to use for a name"},
	"get-primary-addr-by-name": {arity: 3, run: (*Client).masterAddress, since: "8.0.0", summary: "The same as GET-MASTER-ADDR-BY-NAME"},
	"help":                     {arity: 2, run: (*Client).help, since: "6.2.0", summary: "Lists the subcommands"},
	"master":                   {arity: 3, run: named((*Client).master), since: "2.8.4", summary: "Describes the proxy to use for a name"},
	"masters":                  {arity: 2, run: (*Client).masters, since: "2.8.4", summary: "Describes the proxy to use for each name"},
	"myid":                     {arity: 2, run: (*Client).myID, since: "6.2.0", summary: "Returns the id of this process"},
	"pending-scripts":          {arity: 2, run: (*Client).pendingScripts, since: "2.8.4", summary: "Returns an empty list"},
	"primaries":                {arity: 2, run: (*Client).masters, since: "8.0.0", summary: "The same as MASTERS"},
	"primary":                  {arity: 3, run: named((*Client).master), since: "8.0.0", summary: "The same as MASTER"},
	"replicas":                 {arity: 3, run: named((*Client).replicas), since: "5.0.0", summary: "Lists where clients that want a replica of a name can read"},
	"sentinels":                {arity: 3, run: named((*Client).sentinels), since: "2.8.4", summary: "Lists the other members that serve a name"},
	"slaves":                   {arity: 3, run: named((*Client).slaves), since: "2.8.0", summary: "Like REPLICAS, but a master in the list is marked as down"},

	"debug":                   refusedSince("7.0.0"),
	"failover":                refusedSince("2.8.4"),
	"flushconfig":             refusedSince("2.8.4"),
	"is-master-down-by-addr":  refusedSince("2.8.4"), // a request for a vote
	"is-primary-down-by-addr": refusedSince("8.0.0"),
	"monitor":                 refusedSince("2.8.4"),
	"remove":                  refusedSince("2.8.4"),
	"reset":                   refusedSince("2.8.4"),
	"set":                     refusedSince("2.8.4"),
	"simulate-failure":        refusedSince("3.2.0"),
}

func refusedSince(version string) handler {
	return handler{arity: -2, since: version, summary: "Is refused, because clients cannot change this Sentinel"}
}

func (c *Client) myID([][]byte)           { c.bulks(c.loop.answers.Incarnation) }
func (c *Client) pendingScripts([][]byte) { c.out = redcon.AppendArray(c.out, 0) }

// parameters has the defaults of Redis 7.0, for exporters. They say nothing about the listener.
var parameters = [][2]string{
	{"resolve-hostnames", "no"}, {"announce-hostnames", "no"}, {"announce-ip", ""}, {"announce-port", "0"}, {"sentinel-user", ""}, {"sentinel-pass", ""},
}

// config answers SENTINEL CONFIG. GET takes several patterns, as since Redis 7.2.
func (c *Client) config(args [][]byte) {
	switch {
	case command.IsWord(args[2], "set"):
		c.refuse()
	case !command.IsWord(args[2], "get") || len(args) == 3:
		c.fail("ERR Only SENTINEL CONFIG GET <option> / SET <option> <value> are supported.")
	default:
		var found []string
		for _, p := range parameters {
			matches := func(pattern []byte) bool {
				return len(pattern) <= maxPattern && command.MatchGlob(pattern, []byte(p[0]), true)
			}
			if slices.ContainsFunc(args[3:], matches) {
				found = append(found, p[:]...)
			}
		}
		c.out = resp.AppendMap(c.out, c.state.Protocol, len(found)/2)
		c.bulks(found...)
	}
}
