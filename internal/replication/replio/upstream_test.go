package replio

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"

	"ringmain/internal/hostname"
	"ringmain/internal/remote"
	"ringmain/internal/replication/replset"
)

func TestReplicaFollowsAnIPAddressWhereThatIsKnownToWork(t *testing.T) {
	const name, numeric = "db:6379", "10.0.0.1:6379"
	for what, c := range map[string]struct {
		ip, own, upstream string
		fails, hasLogin   bool
		want              string
	}{
		"the primary's own address":          {ip: "10.0.0.1", own: numeric, want: numeric},
		"a translated address":               {ip: "10.0.0.1", own: "172.17.0.2:6379", want: name},
		"a translated port":                  {ip: "10.0.0.1", own: "10.0.0.1:7000", want: name},
		"a translated address in an outage":  {ip: "10.0.0.1", own: "172.17.0.2:6379", fails: true, want: numeric},
		"loopback, with a replica elsewhere": {ip: "127.0.1.1", own: "127.0.1.1:6379", fails: true, want: name},
		"an attempt has failed":              {ip: "10.0.0.1", own: numeric, upstream: numeric, hasLogin: true, want: name},
		"an attempt has failed in an outage": {ip: "10.0.0.1", own: numeric, upstream: numeric, hasLogin: true, fails: true, want: numeric},
		"the primary has restarted":          {ip: "10.0.0.1", own: numeric, upstream: numeric, want: numeric},
	} {
		synctest.Test(t, func(t *testing.T) {
			var failure error
			book := &hostname.Book{Resolve: func(context.Context, string) ([]netip.Addr, error) {
				return []netip.Addr{netip.MustParseAddr(c.ip)}, failure
			}}
			_, _ = book.LookUp(t.Context(), "db")
			if c.fails {
				failure = errors.New("server misbehaving")
				_, _ = book.LookUp(t.Context(), "db")
			}
			primary := func(args ...string) ([]byte, error) {
				switch line := "id=7 laddr=" + c.own + " fd=9\n"; {
				case args[1] == "ID":
					return []byte(":7\r\n"), nil
				case args[1] == "LIST":
					return fmt.Appendf(nil, "$%d\r\n%s\r\n", len(line), line), nil
				case c.hasLogin:
					return []byte("+OK\r\n"), nil
				}
				return []byte("-ERR User not found\r\n"), nil
			}
			op := replset.Attach{Primary: replset.Status{Address: name}, Replica: replset.Status{Address: "10.0.0.2:6379", Upstream: c.upstream}}
			if got, err := chooseUpstream(book, primary, op); got != c.want || err != nil {
				t.Errorf("%s: got %s, %v", what, got, err)
			}
		})
	}
}

func TestOnlyALinkWithoutTranslationGivesAnAddress(t *testing.T) {
	lists := func(text string) remote.Asker {
		return func(...string) ([]byte, error) { return fmt.Appendf(nil, "$%d\r\n%s\r\n", len(text), text), nil }
	}
	for what, c := range map[string]struct{ onReplica, onPrimary, want string }{
		"direct":               {"id=1 addr=10.0.0.1:6379\n", "id=2 laddr=10.9.0.1:6379\nid=3 laddr=10.0.0.1:6379\n", "10.0.0.1:6379"},
		"IPv6":                 {"id=1 addr=[fd00::1]:6379\n", "id=2 laddr=[fd00::1]:6379\n", "[fd00::1]:6379"},
		"a socket for both":    {"id=1 addr=10.0.0.1:6379\n", "id=2 laddr=[::ffff:10.0.0.1]:6379\n", "10.0.0.1:6379"},
		"a translated address": {"id=1 addr=10.0.0.1:6379\n", "id=2 laddr=172.17.0.2:6379\n", ""},
		"a translated port":    {"id=1 addr=10.0.0.1:7000\n", "id=2 laddr=10.0.0.1:6379\n", ""},
		"link-local":           {"id=1 addr=[fe80::1]:6379\n", "id=2 laddr=[fe80::1]:6379\n", ""},
		"no link":              {"", "id=2\n", ""},
	} {
		want, _ := netip.ParseAddrPort(c.want)
		if got, err := directLink(lists(c.onReplica), lists(c.onPrimary)); got != want || err != nil {
			t.Errorf("%s: got %v, %v", what, got, err)
		}
	}
}
