package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// installed is a process whose folder a test changes.
type installed struct {
	*deployed
	keys, replica, sentinel string // addresses for its listeners
}

func newInstalled(t *testing.T) *installed {
	d := &deployed{t: t, operator: &operator{t, filepath.Join(t.TempDir(), "config.yaml")}, http: &ringmain{admin: []string{redistest.FreeAddress(t)}}}
	return &installed{deployed: d, replica: redistest.FreeAddress(t), sentinel: redistest.FreeAddress(t)}
}

// put replaces a file in the folder.
func (p *installed) put(name, text string) {
	p.t.Helper()
	path := filepath.Join(filepath.Dir(p.file), name)
	succeed(p.t, os.WriteFile(path+".new", []byte(text), 0o600))
	succeed(p.t, os.Rename(path+".new", path))
}

// configure writes the configuration, in which $KEYS, $REPLICA and $SENTINEL stand for ports.
func (p *installed) configure(text string) {
	p.t.Helper()
	port := func(address string) string { return strings.TrimPrefix(address, "127.0.0.1:") }
	text = strings.NewReplacer("$KEYS", port(p.keys), "$REPLICA", port(p.replica), "$SENTINEL", port(p.sentinel)).Replace(text)
	p.put("token", "a-token")
	p.put("config.yaml", fmt.Sprintf("loops: 2\nadmin: {address: '%s', token_file: token}\n%s", p.http.admin[0], text))
}

func (p *installed) launch(text string) {
	p.t.Helper()
	p.Server = redistest.StartProgram(p.t, redistest.Program{Name: "ringmain", Path: currentProgram(p.t), Within: testTimeout,
		Args: func(port int, _ string) ([]string, error) {
			if address := fmt.Sprint("127.0.0.1:", port); address != p.keys { // not a restart
				p.keys = address
				p.configure(text)
			}
			return []string{"--config", p.file}, nil
		}})
	eventually(p.t, "the proxy listens", func() bool { return strings.Contains(p.Log(), "listening as a Sentinel") })
}

// prints runs a command that must succeed, and print the texts.
func (p *installed) prints(command string, texts ...string) {
	p.t.Helper()
	out, err := p.run(strings.Fields(command)...)
	if err != nil || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) }) {
		p.t.Fatalf("ringmain %s: %v, want %q in:\n%s", command, err, texts, out)
	}
}

// notices waits for a notice of a kind with all the texts.
func (p *installed) notices(kind string, texts ...string) {
	p.t.Helper()
	p.await(fmt.Sprintf("there is the notice %s with %q", kind, texts), func() bool {
		return slices.ContainsFunc(p.findings(), func(f verdictFinding) bool {
			return f.Kind == kind && f.Level == "notice" && !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(f.Text, text) })
		})
	})
}

func loggedInWith(w *wire, password string) *wire {
	w.t.Helper()
	expect(w.t, "AUTH", w.do("AUTH", password), "+OK\r\n")
	return w
}

func TestPasswordsOfClientsRotateWithoutAGapBeforeTheReload(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const before = `
listeners:
- 127.0.0.1:$KEYS
- {address: '127.0.0.1:$SENTINEL', mode: sentinel, accept_users: true, auth: {password_file: own}}
users: [{name: default, access: write, password_file: app}]
pools: {main: {embedded: 1}}
`
	during := strings.NewReplacer(": own", ": own, previous_password_file: own-previous", ": app", ": app, previous_password_file: app-previous",
		"listeners:", "listeners:\n- {address: '127.0.0.1:$REPLICA', mode: replica}").Replace(before)
	p := newInstalled(t)
	p.put("own", "own-1")
	p.put("app", "app-1")
	p.launch(before)
	held := []*wire{loggedInWith(dial(t, p.keys), "app-1"), loggedInWith(dial(t, p.sentinel), "app-1"), loggedInWith(dial(t, p.sentinel), "own-1")}
	accepts := func(want bool, version string) {
		t.Helper()
		for _, login := range [][2]string{{p.keys, "app-"}, {p.sentinel, "app-"}, {p.sentinel, "own-"}} {
			if got := askOnce(login[0], "AUTH", login[1]+version); (got == "OK") != want {
				t.Fatalf("%s, version %s: %s", login, version, got)
			}
		}
	}
	replace := func(version string) {
		p.put("own", "own-"+version)
		p.put("app", "app-"+version)
		awaitReply(t, p.sentinel, "OK", "AUTH", "app-"+version) // on the other listener, the failed attempts would be a finding
		awaitReply(t, p.sentinel, "OK", "AUTH", "own-"+version)
	}

	p.put("own-previous", "own-1")
	p.put("app-previous", "app-1")
	p.configure(during + "mistake: true\n")
	replace("2")
	accepts(true, "1")
	p.configure(during)
	p.prints("reload")
	accepts(true, "1")
	p.notices(api.PreviousPassword, "3 connected", "default and default (Sentinel)", "127.0.0.1:")
	p.prints("status --wait 10s")

	p.configure(before)
	lost := []string{"and default is no longer valid", "previous password of default on the Sentinel listener", "no longer listens on " + p.replica}
	p.prints("plan", lost...)
	p.prints("plan --json", `"kind":"login"`, `"kind":"listener"`)
	p.prints("reload", lost...)
	accepts(false, "1")
	p.awaitEndOf(api.PreviousPassword)
	eventually(t, "the log has the loss", func() bool { return strings.Contains(p.Log(), lost[0]) })

	p.configure(during) // whose previous passwords are not those in use
	replace("3")
	accepts(false, "2")
	accepts(false, "1")
	for _, w := range held {
		expect(t, "a client from the start", w.do("PING"), "+PONG\r\n")
	}
}

func TestProxyThatStartsDuringARotationFallsBackToThePreviousPassword(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	expect(t, "CONFIG SET", askOnce(server.Addr(), "CONFIG", "SET", "requirepass", "earlier"), "OK")
	r := startFrom(t, "listeners: ['127.0.0.1:0']\n"+plainPool(server)+"    auth: {password: later, previous_password: earlier}\n")
	expect(t, "SET", dial(t, r.Addr()).do("SET", "key", "value"), "+OK\r\n")
}
