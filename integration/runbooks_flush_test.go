package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ringmain/internal/testkit/redistest"
)

// secondOnPage is the second before the flush in the runbook "Undo a flush".
const secondOnPage = "1798783199"

var flushInLog = regexp.MustCompile(`(?is).*#TS:(\d+)\r\n.*\nflushall\r\n`)

// flushByMistake changes half of the keys in the second before a flush, and one after it. One node has its earlier writes in a rewritten file.
func (s *runbookSite) flushByMistake() {
	deleted := "file:1"                      // with this name, the tool of Redis 7.0 only accepts the manifest
	if os.Getenv(redistest.Variable) != "" { // the system's tool cannot read a newer base file, so it only accepts the last part
		deleted = "deleted"
	}
	s.run("redis-cli -p 6380 SET "+deleted+" x", "OK")
	s.run("redis-cli -h redis-a1 BGREWRITEAOF", "Background …")
	s.run("redis-cli -h redis-a1 INFO persistence", "…\naof_rewrite_in_progress:0\naof_rewrite_scheduled:0\n…")
	s.run("redis-cli -p 6380 DEL "+deleted, "(integer) 1")
	w := dial(s.t, s.address(rehearsalProxy))
	defer w.Close()
	args := []string{"MSET"}
	for i := 2; i <= 1000; i += 2 {
		args = append(args, fmt.Sprint("session:", i), fmt.Sprint("later-", i))
	}
	expect(s.t, "the last writes", w.do(args...), "+OK\r\n")
	awaitNextSecond(s.t)
	expect(s.t, "the flush", w.do("FLUSHALL"), "+OK\r\n")
	expect(s.t, "a write since", w.do("SET", "session:3", "since"), "+OK\r\n")

	files, _ := filepath.Glob(filepath.Join(s.dir, "redis-?1", "appendonlydir", "*.incr.aof")) // the pattern is valid
	var seconds []int
	for _, file := range files {
		log, err := os.ReadFile(file)
		succeed(s.t, err)
		if match := flushInLog.FindSubmatch(log); match != nil {
			second, err := strconv.Atoi(string(match[1]))
			succeed(s.t, err)
			seconds = append(seconds, second)
		}
	}
	expectEqual(s.t, "the primaries that have logged the flush", len(seconds), 3)
	s.text = strings.ReplaceAll(s.text, secondOnPage, strconv.Itoa(slices.Min(seconds)-1))
}

// expectWritesAroundFlush checks each key of flushByMistake.
func (s *runbookSite) expectWritesAroundFlush() {
	w := dial(s.t, s.address(rehearsalProxy))
	defer w.Close()
	for i := 1; i <= 1000; i++ {
		key, want := fmt.Sprint("session:", i), fmt.Sprint([]string{"later-", "user-"}[i%2], i)
		if i == 3 {
			want = "since"
		}
		expect(s.t, key, w.do("GET", key), fmt.Sprintf("$%d\r\n%s\r\n", len(want), want))
	}
}
