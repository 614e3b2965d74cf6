package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"

	"ringmain/internal/admin"
	"ringmain/internal/api"
	"ringmain/internal/move"
	"ringmain/internal/testkit/redistest"
)

const token = "0123456789abcdef"

// fakeOperator records the requests that a running Ringmain would execute.
type fakeOperator struct {
	requests      []string
	err           error
	configuration api.Configuration
	replication   *api.Replication // of server a
	only          string           // the name of the only pool, or "" for the pools main and rest
	machines      *fakeMachines    // has the pools, unless it is nil
	pools         []api.PoolState  // likewise
}

func (f *fakeOperator) Pools() []api.PoolState {
	nodes := func(names ...string) (list []api.ServerState) {
		for _, name := range names {
			list = append(list, api.ServerState{Node: name, State: "up"})
		}
		return list
	}
	if f.machines != nil {
		return f.machines.read()
	}
	if f.pools != nil {
		return f.pools
	}
	if f.only != "" {
		return []api.PoolState{{Name: f.only, Servers: nodes("a", "b")}}
	}
	return []api.PoolState{{Name: "main", Servers: nodes("a", "b", "unix:/run/x y.sock", "rest/b", "..")}, {Name: "rest", Servers: nodes("b", "c")}}
}

func (f *fakeOperator) Drain(_ context.Context, pool, node string) error {
	f.requests = append(f.requests, "drain "+pool+" "+node)
	return f.err
}

func (f *fakeOperator) Undrain(_ context.Context, pool, node string) error {
	f.requests = append(f.requests, "undrain "+pool+" "+node)
	return f.err
}

func (f *fakeOperator) SteerMove(_ context.Context, pool string, order move.Order) error {
	text, _ := json.Marshal(order)
	f.requests = append(f.requests, fmt.Sprintf("move %s %s", pool, text))
	return f.err
}

func (f *fakeOperator) Adopt(_ context.Context, pool string, empty bool) error {
	f.requests = append(f.requests, fmt.Sprintf("adopt %s %v", pool, empty))
	return f.err
}

func (f *fakeOperator) Servers(string) (*api.ServerList, error) {
	return &api.ServerList{Pool: "main", Shared: true, Servers: []api.ListedServer{
		{Name: "a", Address: "10.0.0.1:6379", Weight: 1, State: "up", Share: 0.25, Replication: f.replication},
		{Name: "long-name", Address: "10.0.0.2:6379", Weight: 3, State: "rerouted", Share: 0.75, Cleaning: true},
	}, Differs: "c is not in the list"}, f.err
}

func (f *fakeOperator) ChangeServers(_ context.Context, pool string, c api.ServerChange, preview bool) ([]api.Move, error) {
	f.requests = append(f.requests, fmt.Sprintf("%s %s %s %s %d %v", c.Action, pool, c.Name, c.Address, c.Weight, preview))
	f.requests = append(f.requests, c.Replicas...)
	return []api.Move{{From: "a", To: "c", Share: 0.125}, {From: "b", To: "c", Share: 0.25}}, f.err
}

// startAPI serves the API of Ringmain until the test ends, and writes a configuration for it. expected is the token
// that the API requires, and configured the token in the configuration.
func startAPI(t *testing.T, f *fakeOperator, expected, configured string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	a := admin.New(admin.Options{
		Operator: f, Configuration: f.configuration, Token: expected, Log: slog.New(slog.DiscardHandler),
		Servers: func() []api.Server { return nil },
	})
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- a.Serve(ctx, l) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	configure(t, l.Addr().String(), configured)
}

// configure writes a configuration in which only admin is valid.
func configure(t *testing.T, address, token string) {
	t.Helper()
	t.Chdir(t.TempDir())
	text := "admin: {address: '" + address + "', token_file: token}\nloops: many\n"
	if token == "" {
		text = strings.Replace(text, ", token_file: token", "", 1)
	}
	for name, content := range map[string]string{"config.yaml": text, "token": token + "\n"} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestOperatorCommandsReachTheRunningProgram(t *testing.T) {
	for _, c := range []struct {
		args            []string
		request, stdout string
	}{
		{[]string{"drain", "a"}, "drain main a", "main/a is drained: the other nodes have taken over its keys\n"},
		{[]string{"undrain", "a"}, "undrain main a", "main/a is back in use\n"},
		{[]string{"drain", "main/b"}, "drain main b", "main/b is drained: the other nodes have taken over its keys\n"},
		{[]string{"drain", "rest/b"}, "drain rest b", "rest/b is drained: the other nodes have taken over its keys\n"},
		{[]string{"drain", "main/rest/b"}, "drain main rest/b", "main/rest/b is drained: the other nodes have taken over its keys\n"},
		{[]string{"drain", "c"}, "drain rest c", "rest/c is drained: the other nodes have taken over its keys\n"},
		{[]string{"drain", "unix:/run/x y.sock"}, "drain main unix:/run/x y.sock", "main/unix:/run/x y.sock is drained: the other nodes have taken over its keys\n"},
		{[]string{"drain", ".."}, "drain main ..", "main/.. is drained: the other nodes have taken over its keys\n"},
		{[]string{"adopt", "main"}, "adopt main false", "pool main is adopted\n"},
		{[]string{"adopt", "main", "--empty"}, "adopt main true", "pool main is adopted\n"},
		{[]string{"adopt", "--empty", "a/b?empty=false"}, "adopt a/b?empty=false true", "pool a/b?empty=false is adopted\n"},
	} {
		t.Run(strings.Join(c.args, " "), func(t *testing.T) {
			f := &fakeOperator{}
			startAPI(t, f, token, token)
			code, stdout, stderr := callHere(t, c.args...)
			if code != ExitOK || stdout != c.stdout || stderr != "" {
				t.Errorf("exit code %d, %q, %q", code, stdout, stderr)
			}
			if len(f.requests) != 1 || f.requests[0] != c.request {
				t.Errorf("requests %q, want %q", f.requests, c.request)
			}
		})
	}
}

// expectFailure checks that a command fails with a single line that contains want.
func expectFailure(t *testing.T, want string, args ...string) {
	t.Helper()
	code, stdout, stderr := callHere(t, args...)
	if code != ExitError || stdout != "" || !strings.Contains(stderr, want) || strings.Count(stderr, "\n") != 1 {
		t.Errorf("exit code %d, %q, %q; want %q", code, stdout, stderr, want)
	}
	if strings.Contains(stderr, token) {
		t.Errorf("the token is shown: %q", stderr)
	}
}

func TestOperatorCommandsPrintTheReasonOfARefusal(t *testing.T) {
	for _, c := range []struct {
		err        error
		args, want string
	}{
		{nil, "drain b", `several pools have a node "b": write main/b or rest/b`},
		{nil, "drain nosuch", `there is no node "nosuch"`},
		{nil, "drain main/c", `there is no node "main/c"`},
		{api.Refused(`pool "main" does not reroute`), "drain a", `ringmain drain: pool "main" does not reroute`},
		{api.NotFound(`there is no pool "x"`), "adopt x", `ringmain adopt: there is no pool "x"`},
		{errors.New("node \"b\" does not answer\n\x1b[31m"), "undrain a", `ringmain undrain: node "b" does not answer??[31m`},
		{errors.New(strings.Repeat("ü", 5000)), "undrain a", strings.Repeat("ü", maxRefusal/2) + "\n"},
	} {
		startAPI(t, &fakeOperator{err: c.err}, token, token)
		expectFailure(t, c.want, strings.Fields(c.args)...)
	}
}

// startEarlierVersion is like startAPI, but for a Ringmain that has no socket and accepts any change with its token.
func startEarlierVersion(t *testing.T, expected, configured string) {
	t.Helper()
	port := startHTTPServer(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method != http.MethodPost:
			http.Error(w, `{"error": "not found"}`, http.StatusNotFound)
		case expected == "":
			http.Error(w, `{"error": "none is configured"}`, http.StatusForbidden)
		case r.Header.Get("Authorization") != "Bearer "+expected:
			http.Error(w, `{"error": "a token is required"}`, http.StatusUnauthorized)
		}
	})
	configure(t, "127.0.0.1:"+port, configured)
}

func TestOperatorCommandsReachAnEarlierVersionWithTheToken(t *testing.T) {
	startEarlierVersion(t, token, token)
	if code, _, stderr := callHere(t, "adopt", "main"); code != ExitOK {
		t.Errorf("exit code %d, %s", code, stderr)
	}
}

func TestOperatorCommandsExplainTokenErrors(t *testing.T) {
	f := &fakeOperator{}
	startAPI(t, f, token, "another")
	expectFailure(t, "wrong token: the running Ringmain uses another one", "drain", "a")
	startEarlierVersion(t, "", token)
	expectFailure(t, "the running Ringmain has no token: send it SIGHUP", "adopt", "main")
	startEarlierVersion(t, "", "")
	expectFailure(t, "requires one: set admin.token_file in its configuration, then send it SIGHUP", "adopt", "main")
	startAPI(t, f, token, "")
	expectFailure(t, "config.yaml has no token, but the running Ringmain requires one", "adopt", "main")
	configure(t, "127.0.0.1:1", token)
	if err := os.Remove("token"); err != nil {
		t.Fatal(err)
	}
	expectFailure(t, `admin.token_file: "token": no such file`, "adopt", "main")
	if len(f.requests) > 0 {
		t.Errorf("requests were executed despite the errors: %q", f.requests)
	}
}

func TestOperatorCommandsExplainWhyTheyCannotConnect(t *testing.T) {
	nobody := redistest.FreeAddress(t)
	for address, want := range map[string]string{
		nobody: "cannot connect to a running Ringmain at admin.address: dial tcp " + nobody +
			": connect: connection refused. Start Ringmain, or send it SIGHUP ",
		"":              "has no admin.address",
		"localhost:0":   "leaves the port to the system (localhost:0): give admin.address a port",
		"10.0.0.1:9380": "config.yaml:1: admin.address: ", // not allowed, because it is no loopback address
	} {
		configure(t, address, token)
		expectFailure(t, want, "drain", "a")
		expectFailure(t, want, "adopt", "main")
	}
}

func TestReadingTheNodesDoesNotSendTheToken(t *testing.T) {
	port := startHTTPServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet || r.Header.Get("Authorization") != "" {
			t.Errorf("unexpected request %s %v", r.Method, r.Header)
		}
		_, _ = fmt.Fprint(w, "<html>")
	})
	configure(t, "127.0.0.1:"+port, token)
	expectFailure(t, "the program at this address is not Ringmain", "drain", "a")
}

func TestOperatorCommandsRecogniseOtherPrograms(t *testing.T) {
	for _, status := range []int{http.StatusUnauthorized, http.StatusFound, http.StatusNotFound} {
		port := startHTTPServer(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Authorization") != "" {
				t.Error("the token was sent")
			}
			http.Error(w, "go away", status)
		})
		configure(t, "127.0.0.1:"+port, token)
		expectFailure(t, fmt.Sprintf("%d %s: the program at this address is not Ringmain", status, http.StatusText(status)), "adopt", "main")
	}
}

func TestInterruptedOperatorCommandSaysThatRingmainContinues(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	port := startHTTPServer(t, func(_ http.ResponseWriter, r *http.Request) {
		cancel()
		<-r.Context().Done()
	})
	configure(t, "127.0.0.1:"+port, token)
	var stdout, stderr bytes.Buffer
	code := adopt(ctx, []string{"main"}, &stdout, &stderr)
	if want := "ringmain adopt: interrupted, but the running Ringmain continues what it has begun\n"; code != ExitError || waitingLine.ReplaceAllString(stderr.String(), "") != want {
		t.Errorf("exit code %d, %q", code, stderr.String())
	}
}
