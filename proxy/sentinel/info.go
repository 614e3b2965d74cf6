package sentinel

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// sections has the sections of INFO, in the order of Redis. Clients and Stats count the clients of all Sentinel listeners, and no others.
var sections = []struct {
	name string
	text func(*Client) string
}{
	{"server", (*Client).serverSection},
	{"clients", (*Client).clientsSection},
	{"stats", (*Client).statsSection},
	{"sentinel", (*Client).sentinelSection},
}

// info answers INFO [section …]. Unlike a server, a Sentinel returns a bulk string in RESP3, too.
func (c *Client) info(args [][]byte) {
	var texts []string
	for _, s := range sections {
		selects := func(arg []byte) bool {
			return slices.Contains([]string{s.name, "default", "all", "everything"}, strings.ToLower(string(arg)))
		}
		if len(args) == 1 || slices.ContainsFunc(args[1:], selects) {
			texts = append(texts, s.text(c))
		}
	}
	c.bulks(strings.Join(texts, "\r\n"))
}

func (c *Client) serverSection() string {
	a := c.loop.answers
	uptime := int64(c.loop.events.Now().Sub(a.Started).Seconds())
	return fmt.Sprintf("# Server\r\nredis_version:%s\r\nringmain_version:%s\r\nredis_mode:sentinel\r\n"+
		"process_id:%d\r\nrun_id:%s\r\ntcp_port:%s\r\nuptime_in_seconds:%d\r\nuptime_in_days:%d\r\n",
		a.RedisVersion(), a.Version, os.Getpid(), a.Incarnation, ParseAddress(c.conn.LocalAddr()).Port, uptime, uptime/(24*60*60))
}

func (c *Client) clientsSection() string {
	return fmt.Sprintf("# Clients\r\nconnected_clients:%d\r\ncluster_connections:0\r\nmaxclients:%d\r\nblocked_clients:0\r\n",
		c.budget.taken.Load(), c.budget.Limit())
}

func (c *Client) statsSection() string {
	b := c.budget
	return fmt.Sprintf("# Stats\r\ntotal_connections_received:%d\r\ntotal_commands_processed:%d\r\nrejected_connections:%d\r\n"+
		"evicted_clients:%d\r\ntotal_error_replies:%d\r\n", b.accepted.Load(), b.commands.Load(), b.rejected.Load(), b.evicted.Load(), b.errors.Load())
}
