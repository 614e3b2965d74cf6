package hostname

import (
	"net"
	"testing"
	"time"
)

func TestConnectOutlivesTheResolverButNotTheName(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	for name, outage := range map[string]resolveFunc{"fails": fails, "hangs": hangs, "denies": denies} {
		b := newTestBook(t, answers("127.0.0.1"))
		if _, err := b.LookUp(t.Context(), "db"); err != nil {
			t.Fatal(err)
		}
		b.resolve.Store(outage)
		if name == "denies" { // a starved machine could otherwise connect before the answer
			_, _ = b.LookUp(t.Context(), "db")
			<-b.names["db"].latest.done
		}
		conn, err := b.Connect(t.Context(), "db:"+port, 10*time.Second, nil)
		if err == nil {
			_ = conn.Close()
		}
		if (err != nil) != (name == "denies") {
			t.Errorf("the resolver %s: %v", name, err)
		}
	}
}
