package integration

import (
	"strings"
	"testing"
)

func TestClientPauseWriteHoldsTheSameScriptsAsRedis(t *testing.T) {
	t.Parallel()
	const (
		reads   = "#!lua flags=allow-stale,no-writes\nreturn 1"
		library = "#!lua name=lib\nredis.register_function('writes', function() return 1 end)\n" +
			"redis.register_function{function_name='reads', callback=function() return 1 end, flags={'no-writes'}}"
	)
	redis := startRedis(t, 3)
	for _, addr := range []string{redis[2].Addr(), start(t, servers(redis[:2]...), loops(2)).Addr()} {
		admin := dial(t, addr)
		load := func(script string) string { return strings.Fields(admin.do("SCRIPT", "LOAD", script))[1] }
		admin.do("FUNCTION", "LOAD", library)
		passing := [][]string{
			{"EVAL", reads, "1", "k"}, {"EVAL", reads, "0"}, {"EVALSHA", load(reads), "1", "k"}, {"EVAL_RO", "return 1", "1", "k"},
			{"FCALL", "reads", "1", "k"}, {"FCALL", "READS", "0"}, {"FCALL_RO", "reads", "1", "k"},
		}
		held := [][]string{
			{"EVAL", "return 1", "1", "k"}, {"EVAL", "#!lua\nreturn 1 -- flags=no-writes", "1", "k"},
			{"EVALSHA", load("#!lua flags=allow-oom\nreturn 1"), "1", "k"}, {"FCALL", "writes", "1", "k"},
		}
		queue := func(calls ...[]string) *wire {
			w := dial(t, addr)
			w.do("MULTI")
			for _, call := range calls {
				expect(t, call[0], w.do(call...), "+QUEUED\r\n")
			}
			return w
		}
		writing := queue(passing[0], held[3])

		// Each held call is followed by a read, whose result shows whether the pause had ended.
		expect(t, "CLIENT PAUSE", admin.do("CLIENT", "PAUSE", "600000", "WRITE"), "+OK\r\n")
		writing.send(array("EXEC") + array("GET", "k"))
		waiting := []*wire{writing}
		for _, call := range held {
			w := dial(t, addr)
			w.send(array(call...) + array("GET", "k"))
			waiting = append(waiting, w)
		}
		for _, call := range passing {
			expect(t, call[0]+" "+call[1], dial(t, addr).do(call...), ":1\r\n")
		}
		expect(t, "EXEC", queue(passing[0], passing[2], passing[4]).do("EXEC"), "*3\r\n:1\r\n:1\r\n:1\r\n")
		if addr == redis[2].Addr() {
			admin.send(array("CLIENT", "UNPAUSE") + array("SET", "k", "after"))
		} else {
			execute(t, redis[0], "SET", "k", "after")
			execute(t, redis[1], "SET", "k", "after")
			admin.command("CLIENT", "UNPAUSE")
		}
		for _, w := range waiting {
			expect(t, "the read after a held call", w.replies(2)[1], "$5\r\nafter\r\n")
		}
	}
}
