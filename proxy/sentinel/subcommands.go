package sentinel

import "github.com/tidwall/redcon"

// This file lists the subcommands of SENTINEL.

var sentinelCommands = map[string]handler{
	"ckquorum":                {arity: 3, run: named((*Client).checkQuorum)},
	"get-master-addr-by-name": {arity: 3, run: (*Client).masterAddress},
	"help":                    {arity: 2, run: (*Client).help},
	"master":                  {arity: 3, run: named((*Client).master)},
	"masters":                 {arity: 2, run: (*Client).masters},
	"myid":                    {arity: 2, run: func(c *Client, _ [][]byte) { c.bulks(c.loop.answers.Incarnation) }},
	"pending-scripts":         {arity: 2, run: func(c *Client, _ [][]byte) { c.out = redcon.AppendArray(c.out, 0) }},
	"replicas":                {arity: 3, run: named((*Client).replicas)},
	"sentinels":               {arity: 3, run: named((*Client).sentinels)},
	"slaves":                  {arity: 3, run: named((*Client).replicas)},

	"config":                 refused,
	"debug":                  refused,
	"failover":               refused,
	"flushconfig":            refused,
	"is-master-down-by-addr": refused, // a request for a vote
	"monitor":                refused,
	"remove":                 refused,
	"reset":                  refused,
	"set":                    refused,
	"simulate-failure":       refused,
}

var refused = handler{arity: -2, run: (*Client).refuse}

var helpLines = []string{
	"SENTINEL <subcommand> [<name>]. This Sentinel is a Ringmain proxy, and has these subcommands:",
	"GET-MASTER-ADDR-BY-NAME <name>, MASTER <name>, MASTERS: the proxy to use",
	"REPLICAS <name>: the same proxy",
	"SENTINELS <name>, CKQUORUM <name>: the other members of the fleet",
	"MYID, PENDING-SCRIPTS, HELP",
}

func (c *Client) help([][]byte) {
	c.out = redcon.AppendArray(c.out, len(helpLines))
	for _, line := range helpLines {
		c.out = redcon.AppendString(c.out, line)
	}
}
