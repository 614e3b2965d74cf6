package cli

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"ringmain/internal/admin"
	"ringmain/internal/api"
)

// startProbes starts the probe port of a proxy with the usual token, and returns its address. unserved is "" if it serves keys.
func startProbes(t *testing.T, f *fakeOperator, remote bool, unserved string) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	a := admin.New(admin.Options{
		Operator: f, Token: token, Log: slog.New(slog.DiscardHandler),
		Servers: func() []api.Server { return nil }, Unserved: func() string { return unserved },
	})
	a.SetRemote(remote)
	a.SetReady()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- a.ServeProbes(ctx, l) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return l.Addr().String()
}

func TestRemoteCommandsPreferAMemberThatServes(t *testing.T) {
	idle, serving := &fakeOperator{}, &fakeOperator{}
	configure(t, "127.0.0.1:1", token)
	atIdle := startProbes(t, idle, true, "no keys")
	for list, f := range map[string]*fakeOperator{atIdle + "," + startProbes(t, serving, true, ""): serving, "127.0.0.1:1," + atIdle: idle} {
		t.Setenv(remoteVariable, list)
		if code, _, stderr := callHere(t, "drain", "a"); code != ExitOK || !slices.Equal(f.requests, []string{"drain main a"}) {
			t.Errorf("with %s: exit code %d, %s, requests %q", list, code, stderr, f.requests)
		}
	}
}

func TestRemoteCommandsSayWhatIsMissing(t *testing.T) {
	open, closed := startProbes(t, &fakeOperator{}, true, ""), startProbes(t, &fakeOperator{}, false, "")
	for _, c := range []struct{ list, token, want string }{
		{closed, token, "give it admin.remote"},
		{open, token + "x", "has another token"},
		{open, "", "set admin.token_file"},
		{"127.0.0.1:1", token, "no Ringmain in RINGMAIN_REMOTE answers"},
		{"member", token, "RINGMAIN_REMOTE needs HOST:PORT"},
	} {
		configure(t, "127.0.0.1:1", c.token)
		t.Setenv(remoteVariable, c.list)
		expectFailure(t, c.want, "drain", "a")
	}
}

func TestProgramCopiesItself(t *testing.T) {
	own, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	want, _ := os.ReadFile(own)
	path := filepath.Join(t.TempDir(), "ringmain")
	for range 2 { // as when an init container runs again
		if err := copyProgramTo(path); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || len(got) == 0 || !bytes.Equal(got, want) {
		t.Errorf("the copy has %d of %d bytes: %v", len(got), len(want), err)
	}
}
