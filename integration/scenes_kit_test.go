package integration

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/testkit/difftest"
	"ringmain/internal/testkit/redistest"
)

// sceneTest runs scenes of several clients on Ringmain and on a reference Redis, and compares the replies.
//
// A line of a scene is one of
//
//	a GET k      client a sends a command and gets its reply
//	a> BLPOP k 0 client a sends a command
//	a< 2         client a gets 2 replies; without a number, one
//	blocked 2    wait until 2 clients are blocked
//	hangs a      client a closes its connection
//	gone #a      wait until the server has noticed that
//
// Words are split as by redis-cli. Clients connect when they are first named. Those with a capital letter use RESP3.
// After "a CLIENT ID", #a stands for the id, also in replies.
type sceneTest struct {
	*testing.T
	servers   []*redistest.Server
	reference *redistest.Server
	proxy     *ringmain
	// login is the AUTH command of Ringmain's clients, for a user with a key_prefix; nil: there are no users.
	login []string
}

// newSceneTest starts Ringmain in front of n servers, and a reference Redis.
func newSceneTest(t *testing.T, n int, options ...option) *sceneTest {
	list := startRedis(t, n)
	return &sceneTest{T: t, servers: list, reference: redistest.Start(t), proxy: start(t, servers(list...), options...)}
}

// play runs a scene. In its keys ~ stands for a hash tag that no other scene uses.
func (st *sceneTest) play(t *testing.T, name, scene string) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		t.Helper()
		tag := "{" + strings.ReplaceAll(name, " ", "_") + "}"
		sides := st.sides(t)
		aborted := false // a command has failed for which Valkey, unlike Redis, aborts the transaction
		for line := range strings.Lines(strings.ReplaceAll(scene, "~", tag)) {
			if line = strings.TrimSpace(line); line == "" {
				continue
			}
			got, want := sides[0].runLine(line), inWordsOfRedis7(sides[1].runLine(line))
			switch {
			case got == want:
			case newer() && strings.HasPrefix(got, "-ERR ") && strings.HasSuffix(want, " not allowed inside a transaction\r\n"):
				aborted = true
			case aborted && strings.HasPrefix(want, "-EXECABORT "):
				aborted = false
			default:
				t.Errorf("%s: %q, want %q", line, got, want)
			}
		}
		for _, side := range sides {
			side.leave()
		}
	})
}

// sides returns the clients of Ringmain and those of the reference server.
func (st *sceneTest) sides(t *testing.T) [2]*sceneClients {
	return [2]*sceneClients{{T: t, addr: st.proxy.addr, servers: st.servers, login: st.login},
		{T: t, addr: st.reference.Addr(), servers: []*redistest.Server{st.reference}}}
}

// sceneClients are the clients of one side.
type sceneClients struct {
	*testing.T
	login   []string
	addr    string
	servers []*redistest.Server
	clients map[string]*wire
	ids     map[string]string // by the client's name
}

func (tr *sceneClients) client(name string) *wire {
	if w := tr.clients[name]; w != nil {
		return w
	}
	if tr.clients == nil {
		tr.clients, tr.ids = map[string]*wire{}, map[string]string{}
	}
	w := dial(tr.T, tr.addr)
	tr.clients[name] = w
	tr.logIn(w)
	if strings.ToUpper(name) == name {
		w.do("HELLO", "3")
	}
	return w
}

// logIn logs a client in, if the scene has a user.
func (tr *sceneClients) logIn(w *wire) {
	tr.Helper()
	if tr.login != nil {
		expect(tr.T, "AUTH", w.do(tr.login...), "+OK\r\n")
	}
}

// runLine executes a line and returns the replies.
func (tr *sceneClients) runLine(line string) string {
	tr.Helper()
	if who, ok := strings.CutSuffix(line, " CLIENT ID"); ok {
		id := strings.Trim(tr.client(who).do("CLIENT", "ID"), ":\r\n")
		tr.ids[who] = id
		return ""
	}
	for name, id := range tr.ids {
		line = strings.ReplaceAll(line, "#"+name, id)
	}
	replies := tr.runPlainLine(line)
	for name, id := range tr.ids {
		replies = strings.ReplaceAll(replies, ":"+id+"\r\n", ":#"+name+"\r\n")
	}
	return replies
}

func (tr *sceneClients) runPlainLine(line string) string {
	tr.Helper()
	who, what, _ := strings.Cut(line, " ")
	what = strings.TrimSpace(what)
	switch {
	case who == "blocked":
		tr.blocked(what)
		return ""
	case who == "gone":
		observer := tr.client("observer")
		eventually(tr.T, "client "+what+" is gone", func() bool { return observer.do("CLIENT", "LIST", "ID", what) == "$0\r\n\r\n" })
		return ""
	case who == "hangs":
		_ = tr.client(what).Close()
		delete(tr.clients, what)
		return ""
	case strings.HasSuffix(who, "<"):
		n := 1
		if what != "" {
			n, _ = strconv.Atoi(what)
		}
		return strings.Join(tr.client(strings.TrimSuffix(who, "<")).replies(n), "")
	}
	words, err := difftest.Words(what, nil)
	if err != nil {
		tr.Fatal(err)
	}
	if sender, only := strings.CutSuffix(who, ">"); only {
		tr.client(sender).command(words...)
		return ""
	}
	reply := tr.client(who).do(words...)
	if reply == "+RESET\r\n" {
		tr.logIn(tr.client(who))
	}
	return reply
}

// blocked waits until a number of clients are blocked on the servers.
func (tr *sceneClients) blocked(number string) {
	tr.Helper()
	eventually(tr.T, number+" clients are blocked", func() bool { return fmt.Sprint(blockedOn(tr.T, tr.servers)) == number })
}

// blockedOn counts the clients that are blocked on servers.
func blockedOn(t *testing.T, servers []*redistest.Server) (total int) {
	t.Helper()
	for _, s := range servers {
		info, err := s.Do("INFO", "clients")
		if err != nil {
			t.Fatal(err)
		}
		_, rest, _ := strings.Cut(fmt.Sprint(info), "blocked_clients:")
		n, _ := strconv.Atoi(strings.SplitN(rest, "\r", 2)[0])
		total += n
	}
	return total
}

func (st *sceneTest) blocked(t *testing.T) int { return blockedOn(t, st.servers) }

// dedicatedConns counts the dedicated connections. The test must use withAdmin.
func (st *sceneTest) dedicatedConns(t *testing.T) (total float64) {
	t.Helper()
	for name, n := range st.proxy.series(t) {
		if strings.HasPrefix(name, "ringmain_server_leases{") {
			total += n
		}
	}
	return total
}

func (tr *sceneClients) leave() {
	for _, w := range tr.clients {
		_ = w.Close()
	}
	tr.blocked("0")
}
