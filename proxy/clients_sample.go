package proxy

import (
	"strings"
	"time"
)

// ClientInfo describes a client for operators.
type ClientInfo struct {
	ID                  int64
	Address, Name, User string
	Library, Command    string
	Age, Idle           time.Duration
	Memory              int // bytes that Ringmain holds for the client
}

// SampleClients describes at most n clients: first those for which Ringmain stores requests or replies, then others.
// SampleClients is called on the loop. Its running time depends on n, and not on the number of clients.
func (c *Core) SampleClients(n int) []ClientInfo {
	var list []ClientInfo
	for holder := range c.memory.Holders {
		if len(list) >= n {
			break
		}
		if s := holder.(*host).session(); !s.gone {
			list = append(list, s.describe())
		}
	}
	for i := 0; i < min(len(c.sessions), n) && len(list) < n; i++ {
		if s := c.sessions[i]; !s.gone && !s.memory.Watched() {
			list = append(list, s.describe())
		}
	}
	return list
}

// describe returns the client's description for operators.
func (s *Session) describe() ClientInfo {
	now := s.core.loop.Elapsed()
	info := ClientInfo{
		ID: s.client.ID, Address: s.conn.RemoteAddr(), Name: s.client.Name, User: s.client.UserName(),
		Library: strings.TrimSpace(s.client.LibName + " " + s.client.LibVer),
		Age:     now - s.openedAt, Idle: now - s.lastInput, Memory: s.usage().Held(),
	}
	if s.last != nil {
		info.Command = s.last.Name
	}
	return info
}
