package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/command"
	"ringmain/internal/move"
	"ringmain/internal/testkit/tier"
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

// listenTo returns a function that returns a server's reports of changes since its previous call.
func listenTo(t *testing.T, server addresser) (reports func() string) {
	listener := dial(t, server.Addr())
	listener.do("HELLO", "3")
	expect(t, "CLIENT TRACKING", listener.do("CLIENT", "TRACKING", "ON", "BCAST"), "+OK\r\n")
	return func() (all string) {
		for pongs := 0; pongs < 2; pongs++ {
			listener.command("PING")
			for reply := listener.next(); reply[0] == '>'; reply = listener.next() {
				all += reply
			}
		}
		return all
	}
}

// A move relies on this. Only streams may change without a report, and only by the commands that the move looks for.
func TestEveryWritingCommandIsReportedToAMove(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	t.Parallel()
	a := newControl(t)
	server, tried := a.reference, map[string]bool{}
	c, reports := dial(t, server.Addr()), listenTo(t, server)
	reader, err := server.Dial()
	succeed(t, err)
	defer reader.Close()
	state := func(key string, silent bool) (text string) {
		for _, database := range []string{"1", "0"} {
			_, _ = reader.Do("SELECT", database)
			c.do("SELECT", database)
			if text += c.do("PEXPIRETIME", key) + c.do("HPEXPIRETIME", key, "FIELDS", "2", "f1", "f2"); c.do("TYPE", key) != "+stream\r\n" {
				text += valueOf(t, reader, key)
			} else if silent {
				text += c.do("XRANGE", key, "-", "+")
			} else {
				text += c.do("DUMP", key)
			}
		}
		return text
	}
	for _, l := range a.lines(t, commandCases+newerWrites) {
		args := l.named(naming{})
		if cmd := lookup(args); cmd == nil || !cmd.MayWrite() || len(l.keys()) == 0 || blocks(args) {
			continue
		}
		silent := move.ChangesStreamsSilently(nameOf(args))
		c.do("FLUSHALL")
		before := map[string]string{}
		for _, name := range l.fixturesOf() {
			requests, err := setup(name, naming{})
			succeed(t, err)
			for _, request := range append(requests, []string{"HEXPIRE", naming{}.key(name), "1000", "FIELDS", "1", "f2"}) {
				c.do(request...)
			}
			before[naming{}.key(name)] = state(naming{}.key(name), silent)
		}
		reports()
		c.do(args...)
		reported := reports()
		tried[nameOf(args)] = true
		for key, was := range before {
			if state(key, silent) != was && !strings.Contains(reported, fmt.Sprintf("$%d\r\n%s\r\n", len(key), key)) {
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

func TestEveryChangeOfAnArrayOrVectorSetIsReportedToAMove(t *testing.T) {
	tier.Needs(t, tier.Newer)
	t.Parallel()
	server := startRelease(t, "redis-8.8")
	c, reports, tried := dial(t, server.Addr()), listenTo(t, server), map[string]bool{}
	for _, line := range []string{
		"ARSET a 0 x y z", "ARSET a 0 w", "ARMSET a 5 x 7 y", "ARINSERT a v", "ARSEEK a 20", "ARDEL a 5", "ARDELRANGE a 1 2", "ARRING a 30 r",
		"VADD v VALUES 2 1 2 e", "VADD v VALUES 2 3 1 f", "VADD v VALUES 2 5 1 g CAS", "VADD v VALUES 2 1 9 e", "VSETATTR v e {}", "VREM v f",
	} {
		args := strings.Fields(line)
		before := c.do("DUMP", args[1])
		reply := c.do(args...)
		tried[strings.ToLower(args[0])] = true
		if reported := reports(); c.do("DUMP", args[1]) == before || reported == "" {
			t.Errorf("%s (%q) changes nothing, or has no report (%q)", line, reply, reported)
		}
	}
	for cmd := range command.All() {
		if (cmd.Group == "array" || cmd.Group == "vector-set") && cmd.MayWrite() && !tried[cmd.Name] {
			t.Errorf("%s is not tried", cmd.Name)
		}
	}
}
