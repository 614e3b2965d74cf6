package sentinel

import (
	"fmt"
	"slices"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/resp"
)

// A client can have maxSubscriptions channels and patterns, of maxChannel bytes each. A real Sentinel has about 50 channels.
const (
	maxSubscriptions = 128
	maxChannel       = 256
)

func (c *Client) subscriptions() int { return len(c.channels) + len(c.patterns) }

func (c *Client) isInSubscribeMode() bool { return c.state.Protocol == 2 && c.subscriptions() > 0 }

func (c *Client) subscribe(args [][]byte)    { c.add(&c.channels, "subscribe", args[1:]) }
func (c *Client) psubscribe(args [][]byte)   { c.add(&c.patterns, "psubscribe", args[1:]) }
func (c *Client) unsubscribe(args [][]byte)  { c.remove(&c.channels, "unsubscribe", args[1:]) }
func (c *Client) punsubscribe(args [][]byte) { c.remove(&c.patterns, "punsubscribe", args[1:]) }

// add subscribes to all names, or to none.
func (c *Client) add(list *[]string, kind string, names [][]byte) {
	added := 0
	for _, name := range names {
		if !slices.Contains(*list, string(name)) {
			added++
		}
	}
	if c.subscriptions()+added > maxSubscriptions || slices.ContainsFunc(names, func(name []byte) bool { return len(name) > maxChannel }) {
		c.fail(fmt.Sprintf("ERR a client of this Sentinel can have %d subscriptions of %d bytes each: +switch-master is enough", maxSubscriptions, maxChannel))
		return
	}
	for _, name := range names {
		if !slices.Contains(*list, string(name)) {
			*list = append(*list, string(name))
		}
		c.confirm(kind, name)
	}
}

// remove unsubscribes from the names, or from all if there are none.
func (c *Client) remove(list *[]string, kind string, names [][]byte) {
	if len(names) == 0 {
		for _, name := range *list {
			names = append(names, append([]byte{}, name...))
		}
	}
	if len(names) == 0 {
		c.confirm(kind, nil)
	}
	for _, name := range names {
		*list = slices.DeleteFunc(*list, func(held string) bool { return held == string(name) })
		c.confirm(kind, name)
	}
}

// confirm appends the reply for one name, which is nil if there was none to remove.
func (c *Client) confirm(kind string, name []byte) {
	c.out = resp.AppendPush(c.out, c.state.Protocol, 3)
	c.bulks(kind)
	if name == nil {
		c.out = resp.AppendNull(c.out, c.state.Protocol)
	} else {
		c.out = redcon.AppendBulk(c.out, name)
	}
	c.out = redcon.AppendInt(c.out, int64(c.subscriptions()))
}

// announceSwitches tells a subscriber what has changed for it between two states of a name.
func (c *Client) announceSwitches(earlier, m *Master) {
	if c.subscriptions() == 0 || c.ended {
		return
	}
	earlier, m = c.reachable(earlier), c.reachable(m)
	left := m.departures(earlier, c.remote, c.host(), c.hasTLS())
	for _, p := range left {
		c.announceSwitch(m, p)
	}
	c.announceReplicas(m, earlier.named(c.remote), left)
	if len(c.out) == 0 {
		return
	}
	c.conn.Write(c.out)
	c.out = nil
	if c.conn.Buffered() > maxUnread+maxEvents {
		c.End()
	}
}

// announceSwitch tells a subscriber to leave a proxy. node-redis only reacts to +sdown.
func (c *Client) announceSwitch(m *Master, left Proxy) {
	from, _ := c.listenersOf(left)
	to := c.addressOf(m)
	c.publish("+sdown", fmt.Sprintf("master %s %s %s", m.Name, from.Host, from.Port))
	c.publish("+switch-master", fmt.Sprintf("%s %s %s %s %s", m.Name, from.Host, from.Port, to.Host, to.Port))
}

// announceReplicas tells a subscriber to leave the replicas of the proxy that was named and of those that have left, and about a new one.
// rueidis keeps its replica after a +switch-master.
func (c *Client) announceReplicas(m *Master, was Proxy, left []Proxy) {
	master, replica := c.listenersOf(m.named(c.remote))
	announce := func(channel string, at Address) {
		c.publish(channel, fmt.Sprintf("slave %s %s %s @ %s %s %s", at, at.Host, at.Port, m.Name, master.Host, master.Port))
	}
	told := []Address{{}, replica}
	for _, p := range append(left, was) {
		if _, at := c.listenersOf(p); !slices.Contains(told, at) {
			told = append(told, at)
			announce("+sdown", at)
		}
	}
	if _, before := c.listenersOf(was); replica != before && replica != (Address{}) {
		announce("+slave", replica)
	}
}

// publish appends a message for each subscription that matches the channel.
func (c *Client) publish(channel, text string) {
	if slices.Contains(c.channels, channel) {
		c.out = resp.AppendPush(c.out, c.state.Protocol, 3)
		c.bulks("message", channel, text)
	}
	for _, pattern := range c.patterns {
		if command.MatchGlob([]byte(pattern), []byte(channel), false) {
			c.out = resp.AppendPush(c.out, c.state.Protocol, 4)
			c.bulks("pmessage", pattern, channel, text)
		}
	}
}
