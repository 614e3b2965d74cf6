//go:build linux || darwin

package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"ringmain/internal/admin"
	"ringmain/internal/admin/owner"
)

func TestCommandsNeedNoTokenIfRingmainHasNone(t *testing.T) {
	for _, inFile := range []string{"", token} { // a token that the next reload will bring into force
		f := &fakeOperator{configuration: &reloadedFile{}}
		startAPI(t, f, "", inFile)
		for _, args := range [][]string{{"reload"}, {"drain", "a"}, {"undrain", "a"}, {"adopt", "main"}, {"servers", "main", "remove", "a", "--yes"}} {
			if code, _, stderr := callHere(t, args...); code != ExitOK || stderr != "" {
				t.Errorf("%s: exit code %d, %s", args, code, stderr)
			}
		}
		if want := []string{"drain main a", "undrain main a", "adopt main false", "remove main a  0 false"}; !slices.Equal(f.requests, want) {
			t.Errorf("requests %q", f.requests)
		}
	}
}

func TestWithoutAFileAMissingProxyIsExplainedWithTheVariable(t *testing.T) {
	stopped := httptest.NewServer(nil)
	stopped.Close()
	t.Chdir(t.TempDir())
	t.Setenv("RINGMAIN_ADMIN", stopped.Listener.Addr().String())
	if code, _, stderr := callHere(t, "status"); code == ExitOK || !strings.Contains(stderr, "RINGMAIN_ADMIN") || strings.Contains(stderr, "admin.address") {
		t.Errorf("exit code %d, %s", code, stderr)
	}
}

// closedSocket returns the id of a socket that no longer exists.
func closedSocket(t *testing.T) string {
	t.Helper()
	l, id, err := owner.Listen()
	if err != nil {
		t.Fatal(err)
	}
	_ = l.Close()
	return id
}

func TestForwardedPortGetsNeitherRequestNorToken(t *testing.T) {
	id := closedSocket(t)
	port := startHTTPServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != admin.SocketPath || r.Header.Get("Authorization") != "" {
			t.Errorf("unexpected request %s %v", r.URL, r.Header)
		}
		fmt.Fprintf(w, `{"id": %q}`, id)
	})
	configure(t, "127.0.0.1:"+port, token)
	expectFailure(t, "runs on another machine or in another container: run the command there", "adopt", "main")
}

func TestCommandFindsTheSocketOfANewProcessAndSendsNoTokenThere(t *testing.T) {
	l, id, err := owner.Listen()
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			t.Error("the token was sent")
		}
	})}
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(l) }()
	defer func() { _, _ = server.Close(), <-ended }()
	ids, asked := []string{closedSocket(t), id}, atomic.Int32{}
	port := startHTTPServer(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"id": %q}`, ids[min(asked.Add(1)-1, 1)])
	})
	configure(t, "127.0.0.1:"+port, token)
	if code, _, stderr := callHere(t, "adopt", "main"); code != ExitOK || asked.Load() != 2 {
		t.Errorf("exit code %d after %d requests over TCP, %s", code, asked.Load(), stderr)
	}
}
