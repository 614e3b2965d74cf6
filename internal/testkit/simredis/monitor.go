package simredis

import (
	"fmt"
	"slices"
)

func runMonitor(c *client, _ [][]byte) {
	if !slices.Contains(c.s.monitors, c) {
		c.s.monitors = append(c.s.monitors, c)
		c.simple("OK")
	}
}

// showToMonitors sends a client's command to those that have sent MONITOR. Unlike Redis, it hides no command and no password.
func (c *client) showToMonitors(args [][]byte) {
	c.s.monitors = slices.DeleteFunc(c.s.monitors, func(m *client) bool { return m.gone || !slices.Contains(c.s.clients, m) })
	if len(c.s.monitors) == 0 {
		return
	}
	origin, now := "lua", c.s.loop.Now()
	if c.captured == nil && c.conn != nil {
		origin = c.conn.RemoteAddr()
	}
	line := fmt.Sprintf("%d.%06d [%d %s]", now.Unix(), now.Nanosecond()/1000, c.db, origin)
	for _, arg := range args {
		line += fmt.Sprintf(" %+q", arg)
	}
	for _, m := range c.s.monitors {
		m.simple(line)
	}
}
