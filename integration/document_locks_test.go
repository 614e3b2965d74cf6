package integration

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// blocksOf returns those code blocks of a page that are marked with the given language. If language is "", it returns the
// blocks without a language.
func blocksOf(t *testing.T, page, language string) (blocks []string) {
	t.Helper()
	data, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	in, begin := false, false
	for line := range strings.Lines(string(data)) {
		fence, isFence := strings.CutPrefix(strings.TrimSpace(line), "```")
		switch {
		case isFence && !in:
			in, begin = true, fence == language
			if begin {
				blocks = append(blocks, "")
			}
		case isFence:
			in, begin = false, false
		case begin:
			blocks[len(blocks)-1] += line
		}
	}
	return blocks
}

// The three commands of the page are run as written, except for the port and the path of the program.
func TestCommandsInTheLocksPageWork(t *testing.T) {
	tier.All(t, "needs Python")
	t.Parallel()
	blocks := blocksOf(t, "../docs/locks.md", "")
	commands, want := strings.Split(strings.TrimSpace(blocks[0]), "\n"), blocks[1]
	if len(commands) != 3 || commands[0] != "go build -o ringmain ." {
		t.Fatalf("the commands are %q", commands)
	}
	path, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	file := strings.TrimSuffix(strings.TrimPrefix(commands[1], "./ringmain --config "), " &")
	example, err := os.ReadFile(filepath.Join("..", file))
	if err != nil {
		t.Fatal(err)
	}
	server := redistest.StartProgram(t, redistest.Program{
		Name: "ringmain", Path: path, Ready: redistest.AnswersPing,
		Args: func(port int, dir string) ([]string, error) {
			copied := filepath.Join(dir, "config.yaml")
			text := "listeners: [{address: '127.0.0.1:" + strconv.Itoa(port) + "'}]\nadmin: {address: ''}\n" + string(example)
			return []string{"--config", copied}, os.WriteFile(copied, []byte(text), 0o600)
		},
	})
	command := strings.Replace(commands[2], "python3", "/usr/bin/python3", 1) + " " + strconv.Itoa(server.Port())
	program := exec.CommandContext(t.Context(), "sh", "-c", command)
	program.Dir = ".."
	out, err := program.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if got := string(out); got != want {
		t.Errorf("it says\n%s\nthe page says\n%s", got, want)
	}
}

// documentedSetup returns the lines for redis.conf in docs/quorums.md, and the argument of its command quorum init.
func documentedSetup(t *testing.T) (lines, initialise string) {
	t.Helper()
	for _, block := range blocksOf(t, "../docs/quorums.md", "") {
		if strings.Contains(block, "appendonly ") || strings.Contains(block, "user ringmain ") {
			lines += strings.Replace(block, ">PASSWORD", ">secret", 1)
		}
		if command, ok := strings.CutPrefix(block, "$ ringmain quorum init "); ok {
			initialise, _, _ = strings.Cut(command, "\n")
		}
	}
	if !strings.Contains(lines, "appendonly ") || !strings.Contains(lines, ">secret ") || initialise != "safe" {
		t.Fatalf("the page has the lines %q, and initialises %q", lines, initialise)
	}
	return lines, initialise
}

// startWithLines starts a server with these lines in its redis.conf.
func startWithLines(t *testing.T, lines string) *redistest.Server {
	t.Helper()
	path, missing := redistest.ServerPath()
	return redistest.StartProgram(t, redistest.Program{
		Name: "redis-server", Path: path, Missing: missing,
		Args: func(port int, dir string) ([]string, error) {
			file := filepath.Join(dir, "redis.conf")
			text := lines + "bind 127.0.0.1\nport " + strconv.Itoa(port) + "\ndir " + dir + "\n"
			return []string{file}, os.WriteFile(file, []byte(text), 0o600)
		},
	})
}

// startWithFile writes a configuration into a file, and runs the program with it. text has everything but the listener.
func startWithFile(t *testing.T, program, file, text string) *redistest.Server {
	t.Helper()
	return redistest.StartProgram(t, redistest.Program{
		Name: "ringmain", Path: program, Ready: redistest.AnswersPing,
		Args: func(port int, _ string) ([]string, error) {
			all := "listeners: [{allow_open: true, address: '127.0.0.1:" + strconv.Itoa(port) + "'}]\n" + text
			return []string{"--config", file}, os.WriteFile(file, []byte(all), 0o600)
		},
	})
}

// The servers use the lines of redis.conf in the page, and the quorum is initialised with the command in the page.
func TestServersSetUpAsDocumentedServeLocksAndCounters(t *testing.T) {
	t.Parallel()
	lines, initialise := documentedSetup(t)
	var addresses []string
	for range 3 {
		addresses = append(addresses, "'"+startWithLines(t, lines).Addr()+"'")
	}
	path, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "config.yaml")
	text := "admin: {address: ''}\npools: {main: {embedded: 1}}\nquorums: {safe: {nodes: [" + strings.Join(addresses, ", ") + "], " +
		"node_timeout: 400ms, auth: {username: ringmain, password: secret}}}\n" +
		"locks: [{keys: 'lock:*', quorum: safe}]\ncounters: [{keys: 'counter:*', quorum: safe}]\n"
	run := func(args ...string) string {
		t.Helper()
		out, err := exec.CommandContext(t.Context(), path, append(args, "--config", file)...).CombinedOutput()
		if err != nil {
			t.Fatalf("%q: %v\n%s", args, err, out)
		}
		return withoutWaiting(string(out))
	}
	proxy := startWithFile(t, path, file, text)
	if said := run("check"); strings.Contains(said, "warning: quorums.safe.nodes") || !strings.Contains(said, "note: quorums.safe: is not initialised yet: run `ringmain quorum init safe`\n") {
		t.Errorf("check says\n%s", said)
	}
	if _, err := proxy.Do("INCR", "counter:a"); err == nil || !strings.HasSuffix(err.Error(), "; run: ringmain quorum init safe") {
		t.Errorf("before: %v", err)
	}
	if said := run("quorum", "init", initialise, "--at-once"); !strings.HasPrefix(said, `quorum "safe" is initialised: `) {
		t.Errorf("init says\n%s", said)
	}
	eventually(t, "a counter and a lock", func() bool {
		if n, err := proxy.Do("INCRBY", "counter:a", 0); err != nil || n != int64(0) {
			return false
		}
		reply, err := proxy.Do("SET", "lock:a", "token", "NX", "PX", 60_000)
		return err == nil && reply == "OK"
	})
	if reply, err := proxy.Do("RINGMAIN.FENCE", "lock:a", "token"); err != nil || reply != int64(1) {
		t.Errorf("the lock's number is %v, %v", reply, err)
	}
	if said := run("check"); strings.Contains(said, "warning: quorums.safe.nodes") || strings.Contains(said, "note: quorums.") {
		t.Errorf("check says\n%s", said)
	}
}
