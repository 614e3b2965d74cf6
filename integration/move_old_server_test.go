package integration

import (
	"bytes"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ringmain/internal/move"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// asRedis60 returns a relay behind which a server differs as Redis 6.0 does, as far as a move notices.
func asRedis60(t *testing.T, s addresser, version string) *redistest.Relay {
	laterSyntax := regexp.MustCompile(`\r\n(\(\d+-\d+|ENTRIESADDED|ENTRIESREAD|CREATECONSUMER)\r\n`)
	versions := regexp.MustCompile(`(redis|valkey)_version:.*`)
	monitoredClient := regexp.MustCompile(`(?i)^\+.*\] "client" `)
	laterFields := strings.NewReplacer("entries-added", "unknown-field", "entries-read", "unknown-name")
	relay := redistest.StartRelay(t, s.Addr())
	relay.Filter(redistest.ToServer, func(*redistest.Link) redistest.Filter {
		return func(request []byte) []byte {
			if laterSyntax.Match(request) {
				return []byte("*1\r\n$6\r\nXRANGE\r\n") // which fails
			}
			return request
		}
	})
	relay.Filter(redistest.ToClient, func(*redistest.Link) redistest.Filter {
		return func(reply []byte) []byte {
			switch _, body, _ := bytes.Cut(reply, []byte("\r\n")); {
			case monitoredClient.Match(reply):
				return nil
			case bytes.Contains(body, []byte("redis_version:")):
				body = versions.ReplaceAll(body, []byte("redis_version:"+version+"\r"))
				return fmt.Appendf(nil, "%c%d\r\n%s", reply[0], len(body)-2, body)
			}
			return []byte(laterFields.Replace(string(reply)))
		}
	})
	return relay
}

func TestLargeStreamLeavesRedis60AndReturns(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	old := []string{nodeAt("a", asRedis60(t, s[0], "6.0.16"), 1)}
	sendAll(t, s[0].Addr(), 1500, func(i int) string { return fmt.Sprint("XADD s 1-", i, " field ", repeat(100, "x")) })
	commands := []string{"XGROUP CREATE s g 0", "XREADGROUP GROUP g busy COUNT 1200 STREAMS s >", "XGROUP CREATECONSUMER s g spare", "XDEL s 1-1499"}
	sendAll(t, s[0].Addr(), len(commands), func(i int) string { return commands[i] })
	describe := func(s *redistest.Server) string {
		w := dial(t, s.Addr())
		return fmt.Sprint(w.do("XADD", "s", "1-1499", "id", "reused"), strings.Contains(w.do("XINFO", "CONSUMERS", "s", "g"), "spare"),
			w.do("XPENDING", "s", "g"), w.do("XRANGE", "s", "-", "+"))
	}
	want := describe(s[0])
	p := startSole(t, durablePool, old)
	p.change(nodesAt(s[1]))
	expect(t, "the stream on the new server", describe(s[1]), want)
	p.change(old)
	expect(t, "the stream after its return", describe(s[0]), want)
}

func TestUnreportedPERSISTEndsTheAttemptOfAMove(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	storePlain(t, s[0].Addr())
	p := startSole(t, durablePool, []string{nodeAt("a", asRedis60(t, s[0], "6.0.5"), 1)})
	p.beginMove(nodesAt(s[1]))
	execute(t, p.Server, "PERSIST", "plain1")
	p.awaitMove("the attempt has ended", func(s *move.Status) bool { return strings.Contains(s.Note, "has executed PERSIST") })
}

func TestMoveFromRedis6DoesNotWaitForRingmainsNewConnections(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	old := asRedis60(t, s[0], "6.0.16")
	p := startSole(t, durablePool, []string{nodeAt("a", old, 1)}, keeping(old.Addr()))
	p.write(nodesAt(s[1]), keeping(old.Addr()))
	p.hangUp()
	p.await("the search for clients runs", func() bool { return strings.Contains(fmt.Sprint(execute(t, s[0], "CLIENT", "LIST")), "cmd=monitor") })
	for database := range 16 { // each needs a connection
		connectDirectly(t, p.Server, fmt.Sprint("SELECT ", database), "BLPOP absent 0.1", "GET k")
	}
	p.awaitMove("the move is done", func(s *move.Status) bool { return s.Phase == move.Done })
	if strings.Contains(p.Log(), "no key moves while other clients") {
		t.Error("the move has waited")
	}
}

func TestBackupDoesWithoutTheOptionThatRedis60Lacks(t *testing.T) {
	t.Parallel()
	// The server quotes the unknown option, whose end is all that Ringmain looks at.
	old := replacing(t, redistest.Start(t, "repl-diskless-sync-delay", "0"), redistest.ToServer, "$8\r\nrdb-only", "$16\r\noption: rdb-only")
	p := startSole(t, durablePool, []string{nodeAt("a", old, 1)})
	p.prints("is saved", "backup", filepath.Join(t.TempDir(), "monday"))
}

func TestServerWithoutRESP3IsNamedAtOnceUntilItsUpgrade(t *testing.T) {
	t.Parallel()
	s, next := redistest.Start(t, "rename-command", "HELLO hidden"), redistest.Start(t)
	old := asRedis60(t, s, "5.0.14")
	settings := []string{"on_node_down: wait", keeping(old.Addr())}
	p := startSole(t, durablePool, []string{nodeAt("a", old, 1)}, settings...)
	p.statusIs(3, "cannot move", "Upgrade it to Redis 6.0")
	p.prints("Upgrade it to Redis 6.0", "check", "--servers")
	w := dial(t, p.Addr())
	for command, want := range map[string]string{"HELLO 3": "-NOPROTO ", "CLIENT TRACKING ON": "-ERR ", "SET k v": "+OK"} {
		if reply := w.do(strings.Fields(command)...); !strings.HasPrefix(reply, want) {
			t.Errorf("%s: %q", command, reply)
		}
	}
	p.write(nodesAt(next), settings...)
	p.refuses("upgrade it to Redis 6.0", "reload")

	upgraded, err := redistest.Redis()
	succeed(t, err)
	s.Kill()
	succeed(t, s.Reinstall(upgraded))
	succeed(t, s.Restart())
	p.await("clients can use RESP3", func() bool { return w.do("HELLO", "3")[0] == '%' })
}

func TestHiddenSettingsAreNamedBeforeAMoveAndDoNotStopIt(t *testing.T) {
	t.Parallel()
	const setting = "notify-keyspace-events"
	old, open := redistest.Start(t, "rename-command", "CONFIG hidden"), startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(old), keeping(old.Addr()))
	p.statusIs(0, setting)
	p.prints(setting, "check", "--servers")
	p.change(nodesAt(old))
	p.statusIs(0, allIsWell) // it is no longer meant to leave
	p.write(nodesAt(open[0]))
	p.await("an inspection has ended keep_data", func() bool {
		out, err := p.run("plan")
		return err == nil && !strings.Contains(out, "keeps its data")
	})
	p.prints(setting, "plan")
	p.prints(setting, "reload")

	p.write(nodesAt(open[1]))
	if out := p.prints("", "plan"); strings.Contains(out, setting) {
		t.Errorf("servers that show their settings get a warning:\n%s", out)
	}
}

func TestNotificationsAndRefusedCommandsAreNamedBeforeAMove(t *testing.T) {
	t.Parallel()
	announcing := redistest.Start(t, "notify-keyspace-events", "Ex")
	p := startSole(t, durablePool, nodesAt(announcing), keeping(announcing.Addr()))
	p.statusIs(0, `notify-keyspace-events "xE"`)
	p.change(nodesAt(announcing))
	p.statusIs(0, allIsWell) // it is no longer meant to leave

	hosted := redistest.Start(t, "rename-command", "MEMORY hidden", "rename-command", "SYNC absent")
	startSole(t, durablePool, nodesAt(hosted), keeping(hosted.Addr())).statusIs(3, "cannot move", "refuses MEMORY USAGE", "backup fails")
}
