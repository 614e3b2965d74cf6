package integration

import (
	"fmt"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// queueScript adds ARGV[1] to 20 keys whose names it forms from KEYS[1], and returns their sum.
const queueScript = `local n = 0 for i = 1, 20 do n = n + redis.call('INCRBY', KEYS[1] .. ':' .. i, ARGV[1]) end return n`

func TestRehomeLeavesTheKeysOfAScriptUnlessAsked(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	// Each function returns a call without its last argument. The keys belong to the server.
	for name, prepare := range map[string]func(t *testing.T, s *redistest.Server, keys []string) []any{
		"guarded": func(_ *testing.T, _ *redistest.Server, keys []string) []any {
			return []any{"EVAL", queueScript, 1, keys[0]}
		},
		"mixed keys": func(_ *testing.T, _ *redistest.Server, keys []string) []any {
			return []any{"EVAL", queueScript, 2, keys[0], keys[1]}
		},
		"unseen": func(t *testing.T, s *redistest.Server, keys []string) []any {
			return []any{"EVALSHA", execute(t, s, "SCRIPT", "LOAD", queueScript), 1, keys[0]}
		},
		"function": func(t *testing.T, s *redistest.Server, keys []string) []any {
			execute(t, s, "FUNCTION", "LOAD", "#!lua name=q\nredis.register_function('q', function(KEYS, ARGV) "+queueScript+" end)")
			return []any{"FCALL", "q", 1, keys[0]}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := startRedis(t, 2)
			p := startSole(t, durablePool, nodesAt(s...))
			p.acceptUndeclared()
			keys := p.keysAtHomeOn(s[0], 3)
			call := prepare(t, s[0], keys)
			execute(t, p.Server, append(call, 1)...)
			execute(t, s[1], "SET", keys[2], "stray")
			p.awaitOutput("Node a keeps", "rehome", "main")
			p.refuses("--script-keys", "rehome", "main", "--yes")
			expect(t, "the script's sum", fmt.Sprint(execute(t, p.Server, append(call, 0)...)), "20")
			expect(t, "the stray of the other node", fmt.Sprint(execute(t, p.Server, "GET", keys[2])), "stray")
			p.prints("may use undeclared keys on node a", "clean", "main", "--leftovers")
			if done := p.rehome("--yes", "--script-keys"); done.Copied == 0 || done.Copied != done.Keys {
				t.Errorf("with the flag, the result is %+v", done)
			}
		})
	}
}

func TestRehomeKnowsOfScriptsThatAnotherProcessHasSeen(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	aloneAndInAFleet(t, func(t *testing.T, start starter) {
		nodes := nodesAt(startRedis(t, 3)...)
		p := start(t, durablePool, nodes)
		p.uses(nodes)
		last := p.proxies[len(p.proxies)-1]
		last.acceptUndeclared()
		p.deployed.acceptUndeclared()
		execute(t, last.Server, "EVAL", queueScript, 1, "jobs", 1)
		last.restart()
		p.uses(nodes)
		p.refuses("--script-keys", "rehome", "main", "--yes")
		expect(t, "the script's sum", fmt.Sprint(execute(t, p.Server, "EVAL", queueScript, 1, "jobs", 0)), "20")
	})
}

func TestScriptsThatKeepTheirHashTagDoNotStopRehome(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s...))
	keys := p.keysAtHomeOn(s[0], 2)
	execute(t, s[0], "SET", p.keysAtHomeOn(s[1], 1)[0], "stray")
	dial(t, p.Addr()).do("EVALSHA", repeat(40, "1"), "1", keys[0])
	execute(t, p.Server, "EVAL", queueScript, 1, "{"+keys[0]+"}", 1)
	execute(t, p.Server, "EVAL", "return redis.call('EXISTS', KEYS[1], KEYS[2])", 2, keys[0], keys[1])
	p.prints("Brought 1 key home", "rehome", "main", "--yes")
}
