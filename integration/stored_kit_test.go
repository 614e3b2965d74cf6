package integration

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
)

// storedScene is a copy of what a release has stored in one scene. testdata/stored/README.md describes the scenes.
type storedScene struct {
	*managedPool // after startProxies
	t            *testing.T
	release, dir string
	// servers has those that were started, by their number in capture.sh.
	servers map[int]*redistest.Server
	// base is the first of the scene's ports.
	base int
}

// withFixtures runs a test with the scene of each release from first on.
func withFixtures(t *testing.T, scene, first string, test func(*testing.T, *storedScene)) {
	t.Parallel()
	archives, err := filepath.Glob("testdata/stored/*.tar.gz")
	succeed(t, err)
	if !slices.Contains(archives, filepath.Join("testdata", "stored", first+".tar.gz")) {
		t.Fatalf("the fixtures of %s are missing", first)
	}
	for _, archive := range archives {
		f := &storedScene{release: strings.TrimSuffix(filepath.Base(archive), ".tar.gz"), servers: map[int]*redistest.Server{}}
		if !f.isSince(first) {
			continue
		}
		t.Run(f.release, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			if out, err := exec.CommandContext(t.Context(), "tar", "-xzf", archive, "-C", dir, scene).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			f.t, f.dir = t, filepath.Join(dir, scene)
			f.claimPorts()
			test(t, f)
		})
	}
}

// isSince reports whether the fixture is of a release, or of a later one.
func (f *storedScene) isSince(release string) bool {
	numbers := func(release string) (list []int) {
		for word := range strings.SplitSeq(release, ".") {
			n, _ := strconv.Atoi(word)
			list = append(list, n)
		}
		return list
	}
	return slices.Compare(numbers(f.release), numbers(release)) >= 0
}

// claimPorts waits until no other test uses the scene's ports, in any process. The UDP port of the first one is their lock.
func (f *storedScene) claimPorts() {
	f.base = f.number("base")
	eventuallyWithin(f.t, 10*testTimeout, "the fixture's ports are free", func() bool {
		claim, err := net.ListenPacket("udp4", f.address(0))
		if err == nil {
			f.t.Cleanup(func() { _ = claim.Close() })
		}
		return err == nil
	})
}

func (f *storedScene) address(n int) string { return fmt.Sprint("127.0.0.1:", f.base+n) }

func (f *storedScene) path(names ...string) string {
	return filepath.Join(f.dir, filepath.Join(names...))
}

// text returns the line in a file of the scene.
func (f *storedScene) text(names ...string) string {
	f.t.Helper()
	text, err := os.ReadFile(f.path(names...))
	succeed(f.t, err)
	return string(bytes.TrimSpace(text))
}

func (f *storedScene) number(file string) int {
	f.t.Helper()
	n, err := strconv.Atoi(f.text(file))
	succeed(f.t, err)
	return n
}

// serverPath returns the folder of a server, or a file in it.
func (f *storedScene) serverPath(n int, file string) string {
	return f.path("servers", strconv.Itoa(f.base+n), file)
}

// startServers starts servers with their files, at their addresses.
func (f *storedScene) startServers(numbers ...int) {
	f.t.Helper()
	for _, n := range numbers {
		options := noSyncDelay
		if _, err := os.Stat(f.serverPath(n, "appendonlydir")); err == nil {
			options = withAppendOnlyFile
		}
		program, err := redistest.Redis(slices.Concat(options, []string{"dir", f.serverPath(n, "")})...)
		succeed(f.t, err)
		program.Port = f.base + n
		f.servers[n] = redistest.StartProgram(f.t, program)
	}
}

// hideRestarts makes it look as if these servers had kept running since the capture, because a cache empties one that has restarted.
// It replaces their former run ids in the strings of all servers.
func (f *storedScene) hideRestarts(numbers ...int) {
	f.t.Helper()
	var pairs []string
	for _, n := range numbers {
		_, info, _ := strings.Cut(execute(f.t, f.servers[n], "INFO", "server").(string), "run_id:")
		former, now := f.text("servers", strconv.Itoa(f.base+n), "run_id"), strings.Fields(info)[0]
		pairs = append(pairs, former, now, state.ShortHash(former), state.ShortHash(now))
	}
	const replace = `for database = 0, 15 do
  redis.call('SELECT', database)
  for _, key in ipairs(redis.call('KEYS', '__ringmain:*')) do
    local text = redis.pcall('GET', key)
    if type(text) == 'string' then
      for i = 1, #ARGV, 2 do text = string.gsub(text, ARGV[i], ARGV[i + 1]) end
      redis.call('SET', key, text, 'KEEPTTL')
    end
  end
end`
	args := []any{"EVAL", replace, 0}
	for _, word := range pairs {
		args = append(args, word)
	}
	for _, s := range f.servers {
		execute(f.t, s, args...)
	}
}

// startProxies runs the current program with the files and folders of each of the release's proxies.
func (f *storedScene) startProxies() {
	t := f.t
	t.Helper()
	files, err := filepath.Glob(f.path("proxies", "*", "config.yaml"))
	succeed(t, err)
	f.managedPool = &managedPool{t: t}
	for i, file := range files {
		text, err := os.ReadFile(file)
		succeed(t, err)
		dir := filepath.Dir(file)
		absolute := strings.NewReplacer("token_file: token", "token_file: '"+dir+"/token'", "data: raft", "data: '"+dir+"/raft'")
		succeed(t, os.WriteFile(file, []byte(absolute.Replace(string(text))), 0o600))
		f.proxies = append(f.proxies, &deployed{t: t, operator: &operator{t, file}, http: &ringmain{admin: []string{f.address(13 + i)}},
			Server: redistest.StartProgram(t, redistest.Program{
				Name: "ringmain", Path: currentProgram(t), Port: f.base + 10 + i, Ready: redistest.AnswersPing, Within: testTimeout,
				Args: func(int, string) ([]string, error) { return []string{"--config", file}, nil },
			})})
	}
	f.deployed = f.proxies[0]
}

// nodes returns the nodes a, b and so on, at the first n servers.
func (f *storedScene) nodes(n int) (list []string) {
	for i := range n {
		list = append(list, fmt.Sprint(nodeName(i), " ", f.address(i), " 1"))
	}
	return list
}

// awaitReason waits until a node is out for a reason that has a text.
func (f *storedScene) awaitReason(node, text string) {
	f.t.Helper()
	f.await("node "+node+" "+text, func() bool {
		return slices.ContainsFunc(f.http.poolState(f.t).Servers, func(s api.ServerState) bool {
			return s.Node == node && s.State != "up" && strings.Contains(s.Reason, text)
		})
	})
}

// capturedKeys returns the keys that write_keys in capture.sh has written.
func capturedKeys() (keys []string) {
	for i := 1; i <= 20; i++ {
		keys = append(keys, fmt.Sprint("cache:", i), fmt.Sprint("key:", i))
	}
	return keys
}

// expectStoredKeys expects what fill in capture.sh has written, and no other keys.
func expectStoredKeys(t *testing.T, proxy *redistest.Server) {
	t.Helper()
	for _, key := range capturedKeys() {
		expectFirstReply(t, proxy, "value:"+key, "GET", key)
	}
	expectFirstReply(t, proxy, "value", "HGET", "hash", "field")
	if ttl := firstReply(t, proxy, "TTL", "expiring").(int64); time.Now().AddDate(0, 0, int(ttl/(24*60*60))+2).Year() != 2200 {
		t.Errorf("the key that ends in 2200 has the TTL %d", ttl)
	}
	expectEqual(t, "the number of keys", len(firstReply(t, proxy, "KEYS", "*").([]any)), len(capturedKeys())+2)
}

// readIn returns the first reply to GET in a database that is no error.
func readIn(t *testing.T, proxy *redistest.Server, database int, key string) (value string) {
	t.Helper()
	eventually(t, key+" is served", func() bool {
		w := dialDatabase(t, proxy.Addr(), database)
		defer w.Close()
		reply := w.do("GET", key)
		value = strings.Split(reply, "\r\n")[1]
		return reply[0] != '-'
	})
	return value
}

// expectStoredNumbers expects that the counters and fencing numbers of count_and_lock in capture.sh go on, after a restore has added skip.
func (f *storedScene) expectStoredNumbers(proxy *redistest.Server, skip int) {
	t := f.t
	t.Helper()
	expectFirstReply(t, proxy, fmt.Sprint(4711+skip), "GET", "counter:a")
	expectFirstReply(t, proxy, int64(4712+skip), "INCR", "counter:a")
	if f.isSince("0.7.0") {
		expectEqual(t, "the counter in database 1", readIn(t, proxy, 1, "counter:a"), fmt.Sprint(815+skip))
	}
	var fence int
	w := dial(t, proxy.Addr())
	eventually(t, "the lock is granted", func() bool {
		_, err := fmt.Sscanf(w.do("RINGMAIN.LOCK", "lock:a", "next", "PX", "1000"), "*3\r\n:1\r\n:%d", &fence)
		return err == nil
	})
	if last := f.number("fence"); fence <= last+skip {
		t.Errorf("fencing number %d follows %d, and %d were to be skipped", fence, last, skip)
	}
}
