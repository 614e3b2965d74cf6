package integration

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
)

// keeping returns the setting moves for a pool in which the server at an address keeps its data.
func keeping(address string, more ...string) string {
	return fmt.Sprintf("moves: {keep_data: ['%s'], %s}", address, strings.Join(append(more, patientPause), ", "))
}

// hostedOptions returns the options of a server that forbids what hosted ones do, with an ACL or with rename-command.
func hostedOptions(password string, byACL bool) []string {
	options, rules := []string{"requirepass", password}, "default on >"+password+" ~* &* +@all"
	for _, command := range strings.Fields("config sync psync replicaof slaveof bgsave save debug acl") {
		if rules += " -" + command; !byACL {
			options = append(options, "rename-command", command+" hidden-"+command)
		}
	}
	if byACL {
		options = append(options, "user", rules)
	}
	return options
}

// connectDirectly opens a connection to a server, and sends some commands, whose words are separated by spaces. It reads no reply.
func connectDirectly(t *testing.T, s *redistest.Server, commands ...string) *redistest.Conn {
	t.Helper()
	c, err := s.Dial()
	succeed(t, err)
	t.Cleanup(func() { _ = c.Close() })
	for _, command := range commands {
		var args []any
		for word := range strings.FieldsSeq(command) {
			args = append(args, word)
		}
		succeed(t, c.Send(args...))
	}
	succeed(t, c.Flush())
	return c
}

// keepVisiting sends a command five times a second, each time on a new connection. stop returns how often it has succeeded.
func keepVisiting(t *testing.T, s *redistest.Server, args ...any) (stop func() int) {
	done, count := make(chan struct{}), make(chan int)
	go func() {
		for n := 0; ; {
			if _, err := s.Do(args...); err == nil {
				n++
			}
			select {
			case <-done:
				count <- n
				return
			case <-time.After(200 * time.Millisecond):
			}
		}
	}()
	stop = sync.OnceValue(func() int {
		close(done)
		return <-count
	})
	t.Cleanup(func() { stop() })
	return stop
}

// reloadOthers reloads all proxies but the first, so that the reload of that one decides.
func (p *managedPool) reloadOthers() {
	p.t.Helper()
	for _, d := range p.proxies[1:] {
		d.prints("reloaded", "reload")
	}
}

// expectKept checks that a server still has all keys of storePlain.
func expectKept(t *testing.T, s *redistest.Server) {
	t.Helper()
	if n := countPlain(t, s.Addr()); n != plainKeys {
		t.Fatalf("the server at %s has kept %d of %d keys", s.Addr(), n, plainKeys)
	}
}
