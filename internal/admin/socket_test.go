//go:build linux || darwin

package admin

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"testing"

	"ringmain/internal/admin/owner"
)

func TestWithoutTokenOnlyTheSocketAcceptsChanges(t *testing.T) {
	operator := &fakeOperator{}
	a, _ := newOperatedAdmin(operator, "")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- a.Serve(ctx, l) }()

	var socket Socket
	overTCP := &http.Transport{DisableKeepAlives: true}
	overSocket := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return owner.Dial(ctx, socket.ID) }}
	expect := func(what string, status int, via *http.Transport, method, address, path string) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+address+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		response, err := via.RoundTrip(r)
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		defer response.Body.Close()
		if err := json.NewDecoder(response.Body).Decode(&socket); err != nil || response.StatusCode != status {
			t.Errorf("%s: %s, %v; want %d", what, response.Status, err, status)
		}
	}
	const adopt = "/api/pools/main/adopt"
	address := l.Addr().String()
	expect("the id", 200, overTCP, http.MethodGet, address, SocketPath)
	expect("TCP", 403, overTCP, http.MethodPost, address, adopt)
	expect("the socket", 200, overSocket, http.MethodPost, address, adopt)
	expect("a request for another Ringmain", 403, overSocket, http.MethodPost, "127.0.0.1:1", adopt)
	a.SetToken(rightToken)
	expect("the id, with a token", 404, overTCP, http.MethodGet, address, SocketPath)
	expect("the socket, with a token", 401, overSocket, http.MethodPost, address, adopt)

	stop()
	if err := <-ended; err != nil || len(operator.requests) != 1 {
		t.Errorf("%v; requests %q", err, operator.requests)
	}
	if c, err := owner.Dial(t.Context(), socket.ID); err == nil {
		_ = c.Close()
		t.Error("the socket is still open")
	}
}
