package sentinel

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/redcon"

	"ringmain/resp"
)

// This file has the replies that describe masters. They have the fields of Redis 7.0, in the same order. Those that have no meaning here
// are constants.

// downAfter is the least time in milliseconds after which the other members give up a silent one.
const downAfter = "4000"

// named returns a subcommand whose argument is a name.
func named(answer func(*Client, *Master)) func(*Client, [][]byte) {
	return func(c *Client, args [][]byte) {
		if m := c.loop.view.find(string(args[2])); m != nil {
			answer(c, m)
		} else {
			c.fail("ERR No such master with that name")
		}
	}
}

// listenersOf returns the addresses of a proxy for this client. replica is zero if it has none.
func (c *Client) listenersOf(p Proxy) (master, replica Address) {
	if master, replica = p.listeners(c.hasTLS()); replica != (Address{}) {
		replica = replica.on(c.host())
	}
	return master.on(c.host()), replica
}

// addressOf returns the address to which this client is sent.
func (c *Client) addressOf(m *Master) Address {
	master, _ := c.listenersOf(c.reachable(m).named(c.remote))
	return master
}

// peers returns the other proxies that have a Sentinel listener for this client.
func (c *Client) peers(m *Master) []Proxy {
	return slices.DeleteFunc(slices.Clone(m.Others), func(p Proxy) bool {
		_, has := p.sentinel(c.settings().SentinelRank, c.hasTLS())
		return !has
	})
}

func (c *Client) masterAddress(args [][]byte) {
	m := c.loop.view.find(string(args[2]))
	if m == nil {
		c.out = resp.AppendNullArray(c.out, c.state.Protocol)
		return
	}
	at := c.addressOf(m)
	c.out = resp.AppendCommand(c.out, at.Host, at.Port)
}

func (c *Client) masters([][]byte) {
	c.out = redcon.AppendArray(c.out, len(c.loop.view.Masters))
	for i := range c.loop.view.Masters {
		c.master(&c.loop.view.Masters[i])
	}
}

func (c *Client) master(m *Master) {
	c.instance(m.Name, c.addressOf(m), c.reachable(m).named(c.remote).ID, "master", m.isDown(c.remote),
		"info-refresh", "0", "role-reported", "master", "role-reported-time", "0",
		"config-epoch", strconv.FormatUint(c.loop.view.Epoch, 10), "num-slaves", strconv.Itoa(m.Health.Replicas),
		"num-other-sentinels", strconv.Itoa(len(c.peers(m))), "quorum", strconv.Itoa(max(1, m.Health.Quorum)),
		"failover-timeout", "180000", "parallel-syncs", "1")
}

// replicas answers SENTINEL REPLICAS. Without a replica listener, it lists the master, because some clients fail on an empty list.
func (c *Client) replicas(m *Master) { c.listReplica(m, "slave") }

// slaves answers SENTINEL SLAVES. It marks a master in the list as down, so that Predis reads from it without expecting a replica.
func (c *Client) slaves(m *Master) { c.listReplica(m, "o_down,slave") }

// listReplica lists the replica listener of the named proxy, or else its master with the flags standIn.
func (c *Client) listReplica(m *Master, standIn string) {
	p, flags := c.reachable(m).named(c.remote), "slave"
	master, at := c.listenersOf(p)
	if at == (Address{}) {
		at, flags = master, standIn
	}
	c.out = redcon.AppendArray(c.out, 1)
	c.instance(at.String(), at, p.ID, flags, m.isDown(c.remote),
		"info-refresh", "0", "role-reported", "slave", "role-reported-time", "0",
		"master-link-down-time", "0", "master-link-status", "ok", "master-host", master.Host, "master-port", master.Port,
		"slave-priority", "100", "slave-repl-offset", "0", "replica-announced", "1")
}

func (c *Client) sentinels(m *Master) {
	peers := c.peers(m)
	c.out = redcon.AppendArray(c.out, len(peers))
	for _, p := range peers {
		at, _ := p.sentinel(c.settings().SentinelRank, c.hasTLS())
		c.instance(p.ID, at, p.ID, "sentinel", p.Away, "last-hello-message", "0", "voted-leader", "?", "voted-leader-epoch", "0")
	}
}

func (c *Client) checkQuorum(m *Master) {
	if m.Health.NoQuorum { // without the store, a member knows of no other
		c.fail("NOQUORUM 1 usable Sentinels. Not enough available Sentinels to reach the specified quorum for this master. " +
			"Not enough available Sentinels to reach the majority and authorize a failover")
		return
	}
	if m.Health.Follows {
		c.out = redcon.AppendString(c.out, "OK 1 usable Sentinels. This follower has a valid plan. Only a member can tell whether a failover is possible")
		return
	}
	usable := 1 + len(slices.DeleteFunc(c.peers(m), func(p Proxy) bool { return p.Away }))
	c.out = redcon.AppendString(c.out, fmt.Sprintf("OK %d usable Sentinels. Quorum and failover authorization can be reached", usable))
}

// instance appends the fields that masters, replicas and sentinels have in common, and then more, which has names and values.
func (c *Client) instance(name string, at Address, id, flags string, isDown bool, more ...string) {
	var down []string
	if isDown {
		flags = "s_down," + flags
		down = []string{"s-down-time", "0"}
	}
	fields := slices.Concat([]string{"name", name, "ip", at.Host, "port", at.Port, "runid", id, "flags", flags,
		"link-pending-commands", "0", "link-refcount", "1", "last-ping-sent", "0", "last-ok-ping-reply", "0", "last-ping-reply", "0"},
		down, []string{"down-after-milliseconds", downAfter}, more)
	c.out = resp.AppendMap(c.out, c.state.Protocol, len(fields)/2)
	c.bulks(fields...)
}

func (c *Client) sentinelSection() string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Sentinel\r\nsentinel_masters:%d\r\nsentinel_tilt:0\r\nsentinel_tilt_since_seconds:-1\r\nsentinel_running_scripts:0\r\n"+
		"sentinel_scripts_queue_length:0\r\nsentinel_simulate_failure_flags:0\r\n", len(c.loop.view.Masters))
	for i := range c.loop.view.Masters {
		m, status := &c.loop.view.Masters[i], "ok"
		if m.isDown(c.remote) || m.Health.NodeDown || m.Health.Unserved {
			status = "sdown"
		}
		at := c.addressOf(m)
		fmt.Fprintf(&b, "master%d:name=%s,status=%s,address=%s:%s,slaves=%d,sentinels=%d\r\n", i, m.Name, status, at.Host, at.Port,
			m.Health.Replicas, 1+len(c.peers(m)))
	}
	return b.String()
}
