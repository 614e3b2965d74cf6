package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/command"
)

// newerWrites has writing commands that commandCases lacks, because Redis 7.0 does not have them.
const newerWrites = `
HEXPIRE @hash 1000 FIELDS 1 f1
HPEXPIRE @hash 1000000 FIELDS 1 f1
HEXPIREAT @hash 4000000000 FIELDS 1 f1
HPEXPIREAT @hash 4000000000000 FIELDS 1 f1
HPERSIST @hash FIELDS 1 f2
HGETDEL @hash FIELDS 1 f1
HGETEX @hash EX 1000 FIELDS 1 f1
HSETEX @hash EX 1000 FIELDS 1 f1 new
DELIFEQ @num 10
`

// A move relies on this. Only streams may change without a report, because it copies them again while commands wait.
func TestEveryWritingCommandIsReportedToAMove(t *testing.T) {
	t.Parallel()
	a := newControl(t)
	server, tried := a.reference, map[string]bool{}
	c, listener := dial(t, server.Addr()), dial(t, server.Addr())
	listener.do("HELLO", "3")
	expect(t, "CLIENT TRACKING", listener.do("CLIENT", "TRACKING", "ON", "BCAST"), "+OK\r\n")
	reports := func() (all string) {
		for pongs := 0; pongs < 2; pongs++ {
			listener.command("PING")
			for reply := listener.next(); reply[0] == '>'; reply = listener.next() {
				all += reply
			}
		}
		return all
	}
	reader, err := server.Dial()
	succeed(t, err)
	defer reader.Close()
	state := func(key string) (text string) {
		for _, database := range []string{"1", "0"} {
			_, _ = reader.Do("SELECT", database)
			c.do("SELECT", database)
			if text += c.do("PEXPIRETIME", key) + c.do("HPEXPIRETIME", key, "FIELDS", "2", "f1", "f2"); c.do("TYPE", key) != "+stream\r\n" {
				text += valueOf(t, reader, key)
			} else {
				text += c.do("XRANGE", key, "-", "+")
			}
		}
		return text
	}
	for _, l := range a.lines(t, commandCases+newerWrites) {
		args := l.named(naming{})
		if cmd := lookup(args); cmd == nil || !cmd.MayWrite() || len(l.keys()) == 0 || blocks(args) {
			continue
		}
		c.do("FLUSHALL")
		before := map[string]string{}
		for _, name := range l.fixturesOf() {
			requests, err := setup(name, naming{})
			succeed(t, err)
			for _, request := range append(requests, []string{"HEXPIRE", naming{}.key(name), "1000", "FIELDS", "1", "f2"}) {
				c.do(request...)
			}
			before[naming{}.key(name)] = state(naming{}.key(name))
		}
		reports()
		c.do(args...)
		reported := reports()
		tried[nameOf(args)] = true
		for key, was := range before {
			if state(key) != was && !strings.Contains(reported, fmt.Sprintf("$%d\r\n%s\r\n", len(key), key)) {
				t.Errorf("%q changes %s without a report", args, key)
			}
		}
	}
	for cmd := range command.All() {
		if a.known[cmd.Name] && cmd.Keys != nil && cmd.Policy != command.Refused && !tried[cmd.Name] && !slices.Contains([]string{"module", "vector_set"}, cmd.Group) {
			t.Errorf("%s is not tried: add it to newerWrites", cmd.Name)
		}
	}
}
