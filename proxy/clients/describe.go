// Package clients describes clients, and executes CLIENT LIST and CLIENT KILL.
package clients

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"ringmain/proxy/local"
	"ringmain/proxy/session"
	"ringmain/proxy/users"
)

// AppendLine appends the client's line in CLIENT LIST, without its end.
func AppendLine(dst []byte, s *session.Session) []byte {
	c, status := s.Client(), s.Status()
	field := func(name string, value int) {
		dst = append(dst, name...)
		dst = strconv.AppendInt(dst, int64(value), 10)
	}
	text := func(name, value string) { dst = append(append(dst, name...), value...) }
	field("id=", int(c.ID))
	text(" addr=", s.RemoteAddr())
	text(" laddr=", s.LocalAddr())
	text(" fd=-1 name=", c.Name)
	field(" age=", int(status.Age/time.Second))
	field(" idle=", int(status.Idle/time.Second))
	text(" flags=", flags(s, &status))
	field(" db=", c.Database)
	field(" sub=", status.Channels)
	field(" psub=", status.Patterns)
	field(" ssub=", status.Shards)
	field(" multi=", status.Queued)
	field(" qbuf=", status.Input)
	field(" obl=", status.Memory.Unread)
	field(" oll=", status.Pending)
	field(" omem=", status.Memory.Replies)
	field(" tot-mem=", status.Memory.Held())
	text(" events=r cmd=", cmp.Or(status.Command, "NULL")) // as in Redis
	text(" user=", c.UserName())
	field(" redir=", int(c.Tracking.Redirection()))
	field(" resp=", c.Protocol)
	text(" lib-name=", c.LibName)
	text(" lib-ver=", c.LibVer)
	return dst
}

// flags returns the client's flags in CLIENT LIST.
func flags(s *session.Session, status *session.Status) string {
	c, flags := s.Client(), ""
	for _, f := range []struct {
		letter string
		set    bool
	}{
		{"O", status.Monitoring}, {"P", c.Subscribed}, {"x", status.InMulti}, {"b", status.Blocked}, {"t", status.Tracking},
		{"R", status.Tracking && c.Tracking.Broken}, {"B", status.Tracking && c.Tracking.Broadcast},
		{"c", status.Closing}, {"U", strings.HasPrefix(s.LocalAddr(), "unix:")},
	} {
		if f.set {
			flags += f.letter
		}
	}
	return cmp.Or(flags, "N")
}

// kind returns the client's type for CLIENT LIST and CLIENT KILL.
func kind(c *local.Client) string {
	if c.Subscribed {
		return local.PubSubClient
	}
	return local.NormalClient
}

// Info describes a client for operators.
type Info struct {
	ID                  int64
	Address, Name, User string
	Library, Command    string
	Age, Idle           time.Duration
	Memory              int // bytes that Ringmain holds for the client
}

// Describe returns the client's description for operators.
func Describe(s *session.Session) Info {
	c, status := s.Client(), s.Status()
	return Info{
		ID: c.ID, Address: s.RemoteAddr(), Name: c.Name, User: c.UserName(),
		Library: strings.TrimSpace(c.LibName + " " + c.LibVer), Command: status.Command,
		Age: status.Age, Idle: status.Idle, Memory: status.Memory.Held(),
	}
}

// matches reports whether the client matches the filter f, and is visible to the account u.
func matches(s *session.Session, f *local.ClientFilter, u *users.User) bool {
	return s.VisibleTo(u) && f.Matches(s.Client(), kind(s.Client()), s.RemoteAddr(), s.LocalAddr())
}
