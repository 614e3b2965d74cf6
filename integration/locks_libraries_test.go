package integration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/command"
	"ringmain/internal/dbkey"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// libraryRow is a row of the table of patterns in docs/locks.md.
type libraryRow struct{ library, key, databases, pattern string }

func libraryRows(t *testing.T) (rows []libraryRow) {
	page, err := os.ReadFile("../docs/locks.md")
	succeed(t, err)
	row := regexp.MustCompile("(?m)^\\| ([^|]+) \\| `[^`]*report` \\| `([^`]+)` \\| ([^|]+) \\| `([^`]+)` \\|$")
	for _, cells := range row.FindAllStringSubmatch(string(page), -1) {
		rows = append(rows, libraryRow{cells[1], cells[2], cells[3], cells[4]})
	}
	return rows
}

// lockApplication is a program that uses a library from two instances. Its last argument before the usual ones is the port of the second.
type lockApplication struct {
	library  string // as in the manual
	database int
	program  func(t *testing.T) []string
	steps    string // besides "keep", which takes the lock of the manual's example and ends without releasing it
}

func laravelApplication(library, version, driver string, database int) lockApplication {
	return lockApplication{library, database, interpreted("/usr/bin/php", "php/laravel_app.php", version, driver, strconv.Itoa(database)), "contend owner force limit"}
}

var lockApplications = []lockApplication{
	laravelApplication("Laravel 8", "8", "phpredis", 1),
	laravelApplication("Laravel 8", "8", "predis", 0),
	laravelApplication("Laravel 9 and 10", "10", "predis", 1),
	laravelApplication("Laravel 11", "11", "phpredis", 0),
	laravelApplication("Laravel 12", "12", "phpredis", 1),
	{"django-redis", 1, interpreted("/usr/bin/python3", "python/djangolocks.py"), "contend extend owner"},
	{"redis-semaphore", 0, node("semaphore.js"), "contend extend owner"},
	{"@sesamecare-oss/redlock", 0, node("sesamecare.js"), "contend extend owner database"},
}

// run runs the program's steps, and checks that it has kept the lock with this key, which is released when the test ends.
func (a lockApplication) run(t *testing.T, key string, first, second *redistest.Server) {
	_, port := hostPort(second.Addr())
	clientTarget{Server: first}.try(t, append(a.program(t), port), strings.Fields(a.steps+" keep"))
	w := dial(t, second.Addr())
	expect(t, "SELECT", w.do("SELECT", strconv.Itoa(a.database)), "+OK\r\n")
	reply := strings.Fields(w.do("GET", key))
	if len(reply) != 2 || reply[0][0] != '$' {
		t.Fatalf("the manual's key %s in database %d: %q", key, a.database, reply)
	}
	t.Cleanup(func() {
		const release = "local lock, token = KEYS[1], ARGV[1] if redis.call('GET', lock) == token then return redis.call('DEL', lock) end return 0"
		expect(t, "the release", w.do("EVAL", release, "1", key, reply[1]), ":1\r\n")
	})
}

// generatedSidecarFile returns the output of `ringmain generate config sidecar` with these servers, and with the manual's patterns in
// place of its own, which must match the same keys.
func generatedSidecarFile(t *testing.T, rows []libraryRow, cache, quorum []*redistest.Server) string {
	out, err := exec.CommandContext(t.Context(), currentProgram(t), "generate", "config", "sidecar").Output()
	succeed(t, err)
	generated := regexp.MustCompile(`(?m)^  - \{keys: "([^"]+)".*max_ttl.*\n`).FindAllStringSubmatch(string(out), -1)
	entries := ""
	for _, row := range rows {
		if !slices.ContainsFunc(generated, func(g []string) bool { return command.MatchGlob([]byte(g[1]), []byte(row.key), false) }) {
			t.Fatalf("the generated file has no pattern for %s", row.key)
		}
		entry := strings.Replace(generated[0][0], generated[0][1], row.pattern, 1)
		if strings.HasPrefix(row.library, "Laravel") {
			entry = strings.Replace(entry, "}", ", allow_del: true}", 1)
		}
		entries += entry
	}
	pairs := []string{generated[0][0], entries}
	for _, g := range generated[1:] {
		pairs = append(pairs, g[0], "")
	}
	for i := range 3 {
		pairs = append(pairs, fmt.Sprint("127.0.0.1:", 7001+i), cache[i].Addr(), fmt.Sprint("127.0.0.1:", 7201+i), quorum[i].Addr())
	}
	return strings.NewReplacer(pairs...).Replace(string(out))
}

// startSidecarFrom starts a process with a generated file, on free ports, and waits until it grants the locks of all rows.
func startSidecarFrom(t *testing.T, text string, rows []libraryRow) *redistest.Server {
	sidecar := redistest.StartProgram(t, redistest.Program{
		Name: "ringmain", Path: currentProgram(t), Ready: redistest.AnswersPing, Within: testTimeout,
		Args: func(port int, dir string) ([]string, error) {
			file := filepath.Join(dir, "config.yaml")
			ports := strings.NewReplacer("127.0.0.1:6380", fmt.Sprint("127.0.0.1:", port), "127.0.0.1:9380", redistest.FreeAddress(t))
			return []string{"--config", file}, os.WriteFile(file, []byte(ports.Replace(text)), 0o600)
		},
	})
	w, attempts := dial(t, sidecar.Addr()), 0
	for _, row := range rows {
		eventually(t, "the sidecar grants "+row.pattern, func() bool {
			attempts++
			return w.do("SET", fmt.Sprint(row.key, sidecar.Addr(), attempts), "probe", "NX", "PX", "10000") == "+OK\r\n"
		})
	}
	eventually(t, "the sidecar serves the cache", func() bool { return w.do("SET", "probe", "1") == "+OK\r\n" })
	return sidecar
}

// countOfServersWith returns how many of the servers have a key in a database.
func countOfServersWith(t *testing.T, servers []*redistest.Server, database int, key string) (n int) {
	for _, s := range servers {
		w := dial(t, s.Addr())
		expect(t, "SELECT", w.do("SELECT", strconv.Itoa(database)), "+OK\r\n")
		if w.do("EXISTS", key) == ":1\r\n" {
			n++
		}
	}
	return n
}

// The programs expect the same results everywhere. They first run on one Redis, which shows that these are right.
func TestLibrariesWorkThroughTwoSidecarsWithTheManualsPatterns(t *testing.T) {
	tier.Variant(t, "further clients")
	tier.Needs(t, tier.Quiet)
	t.Parallel()
	rows := libraryRows(t)
	for _, row := range rows {
		if !slices.ContainsFunc(lockApplications, func(a lockApplication) bool { return a.library == row.library }) {
			t.Errorf("no program tests %s", row.library)
		}
		if !command.MatchGlob([]byte(row.pattern), []byte(row.key), false) {
			t.Errorf("%s does not match %s", row.pattern, row.key)
		}
	}
	cache, quorum := startRedis(t, 3), startRedis(t, 3, "appendonly", "yes", "appendfsync", "always")
	text := generatedSidecarFile(t, rows, cache, quorum)
	file := filepath.Join(t.TempDir(), "config.yaml")
	succeed(t, os.WriteFile(file, []byte(text), 0o600))
	if out, err := exec.CommandContext(t.Context(), currentProgram(t), "quorum", "init", "--at-once", "--config", file).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	// voters are the servers of the quorum that are up, or nil for a plain Redis.
	runAll := func(where string, first, second *redistest.Server, voters []*redistest.Server) {
		for _, a := range lockApplications {
			t.Run(fmt.Sprint(where, "/", a.library, " in database ", a.database), func(t *testing.T) {
				i := slices.IndexFunc(rows, func(row libraryRow) bool { return row.library == a.library })
				if i < 0 || !strings.Contains(rows[i].databases, strconv.Itoa(a.database)) {
					t.Fatal("the manual has no such row")
				}
				key := rows[i].key
				a.run(t, key, first, second)
				if voters == nil {
					return
				}
				if countOfServersWith(t, voters, 0, dbkey.Name(a.database, key)) < 2 || countOfServersWith(t, cache, a.database, key) > 0 {
					t.Errorf("%s is not on the quorum alone", key)
				}
				attempts := strings.Replace(key, "lock:report", "login", 1)
				if strings.Contains(a.steps, "limit") && countOfServersWith(t, cache, 1, attempts) != 1 {
					t.Errorf("%s is not in the cache", attempts)
				}
			})
		}
	}
	plain := redistest.Start(t)
	runAll("one Redis", plain, plain, nil)
	first, second := startSidecarFrom(t, text, rows), startSidecarFrom(t, text, rows)
	runAll("all servers", first, second, quorum)
	quorum[0].Kill()
	runAll("a server is down", first, second, quorum[1:])
}
