package proxy

import (
	"testing"
	"time"

	"ringmain/proxy/fanout"
)

func TestTenantDBSIZECountsAllPages(t *testing.T) {
	sc := newTenantScene(t)
	sc.sends("AUTH a p\r\n")
	sc.gets("+OK\r\n")
	if left := sc.sends("DBSIZE\r\nGET k\r\n"); left != "GET k\r\n" {
		t.Fatalf("the session has not processed %q", left)
	}
	sc.server("*2\r\n$2\r\n17\r\n*2\r\n$3\r\na:1\r\n$3\r\nb:1\r\n") // b:1 belongs to another account
	sc.server("*2\r\n$1\r\n5\r\n*0\r\n")
	sc.gets("")
	sc.server("*2\r\n$1\r\n0\r\n*1\r\n$3\r\na:2\r\n")
	sc.gets(":2\r\n")
	if count(sc.s, "heldReplies") != 0 || count(sc.s, "pendingRequests") != 0 {
		t.Errorf("%d bytes of replies are held, %d bytes of requests are pending", count(sc.s, "heldReplies"), count(sc.s, "pendingRequests"))
	}
}

func TestTenantRANDOMKEYReturnsOnlyItsKeys(t *testing.T) {
	sc := newTenantScene(t)
	sc.sends("AUTH a p\r\n")
	sc.gets("+OK\r\n")
	sc.sends("RANDOMKEY\r\n")
	sc.server("*2\r\n$1\r\n0\r\n*1\r\n$3\r\na:2\r\n")
	sc.gets("$1\r\n2\r\n")
	sc.sends("RANDOMKEY\r\n")
	sc.server("*2\r\n$1\r\n0\r\n*1\r\n$3\r\nb:2\r\n")
	sc.gets("$-1\r\n")
}

func TestTenantDBSIZEFailsOnTimeoutOrServerError(t *testing.T) {
	sc := newTenantScene(t)
	sc.sends("AUTH a p\r\n")
	sc.gets("+OK\r\n")
	sc.sends("DBSIZE\r\n")
	sc.loop.now = sc.loop.now.Add(sc.core.Backends[0].Slow + time.Millisecond)
	sc.server("*2\r\n$2\r\n17\r\n*0\r\n")
	sc.gets(fanout.ErrTenantScan)
	for reply, want := range map[string]string{
		"-NOPERM no\r\n":                "-NOPERM no\r\n",
		"+OK\r\n":                       "-ERR a server's reply to SCAN is of the wrong type\r\n",
		"*2\r\n$1\r\n0\r\n+x\r\n":       "-ERR a server's reply to SCAN is of the wrong type\r\n",
		"*2\r\n*0\r\n*0\r\n":            "-ERR a server's reply to SCAN is of the wrong type\r\n",
		"*2\r\n$1\r\n0\r\n*1\r\n:1\r\n": ":0\r\n",
	} {
		sc.sends("DBSIZE\r\n")
		sc.server(reply)
		sc.gets(want)
	}
	sc.sends("DBSIZE\r\n")
	sc.s.Closed(nil)
	sc.server("*2\r\n$2\r\n17\r\n*1\r\n$3\r\na:2\r\n") // the scan must end
}
