package replio

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/hostname"
	"ringmain/internal/remote"
	"ringmain/internal/replication/replset"
	"ringmain/internal/state"
)

// answering returns a server with these replies, by the beginning of the command. It forbids all other commands.
func answering(replies map[string]string) remote.Asker {
	return func(args ...string) ([]byte, error) {
		for command, reply := range replies {
			if strings.HasPrefix(strings.Join(args, " "), command) {
				return []byte(reply), nil
			}
		}
		return []byte("-NOPERM no\r\n"), nil
	}
}

func bulkOf(text string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text) }

func settingOf(value string) string { return "*2\r\n" + bulkOf("name") + bulkOf(value) }

func TestReplicaTriesEachAddressOfItsPrimary(t *testing.T) {
	defer func(real func(netip.Addr) netip.Addr) { sourceFor = real }(sourceFor)
	sourceFor = func(peer netip.Addr) netip.Addr { return peer.Prev() }
	for what, c := range map[string]struct{ name, ips, own, route, want string }{
		"two families":             {"db1:1", "fd00::1 10.0.0.1", "10.0.0.1:1", "", "10.0.0.1:1 db1:1 [fd00::1]:1"},
		"a route that has worked":  {"db1:1", "fd00::1 10.0.0.1", "10.0.0.1:1", "[fd00::1]:1", "[fd00::1]:1 10.0.0.1:1 db1:1"},
		"translation":              {"db1:1", "10.0.0.1", "172.17.0.2:1", "", "db1:1 10.0.0.1:1"},
		"the machine's own name":   {"db1:1", "127.0.1.1", "127.0.1.1:1", "", "db1:1 10.0.0.1:1 [fd00::1]:1"},
		"loopback in the file":     {"[::1]:1", "::1", "[::1]:1", "", "10.0.0.1:1 [fd00::1]:1"},
		"localhost":                {"localhost:1", "127.0.0.1", "127.0.0.1:1", "", "10.0.0.1:1 [fd00::1]:1"},
		"loopback that has worked": {"[::1]:1", "::1", "[::1]:1", "[::1]:1", "[::1]:1 10.0.0.1:1 [fd00::1]:1"},
		"an IP address":            {"10.0.0.7:1", "::1", "10.0.0.7:1", "", "10.0.0.7:1"},
	} {
		book := &hostname.Book{Resolve: func(_ context.Context, host string) (ips []netip.Addr, _ error) {
			for ip := range strings.FieldsSeq(map[string]string{"db1": c.ips, "localhost": c.ips, "db2": "10.0.0.2 fd00::2"}[host]) {
				ips = append(ips, netip.MustParseAddr(ip))
			}
			return ips, nil
		}}
		_, _ = book.LookUp(t.Context(), "db1")
		_, _ = book.LookUp(t.Context(), "db2")
		_, _ = book.LookUp(t.Context(), "localhost")
		primary := answering(map[string]string{"CLIENT ID": ":7\r\n", "CLIENT LIST": bulkOf("id=7 laddr=" + c.own + "\n")})
		list, err := findUpstreams(book, primary, c.name, "db2:1", c.route)
		if err != nil {
			t.Fatal(err)
		}
		tried := []string{list.after("elsewhere:1")}
		for next := list.after(tried[0]); next != tried[0]; next = list.after(next) {
			tried = append(tried, next)
		}
		if got := strings.Join(tried, " "); got != c.want {
			t.Errorf("%s: it tries %s", what, got)
		}
		if want := cmp.Or(map[string]string{"the machine's own name": "10.0.0.1:1"}[what], tried[0]); list.best != want {
			t.Errorf("%s: the status is about %s", what, list.best)
		}
	}
}

func TestReplicaOnThePrimarysMachineTriesLoopbackFirst(t *testing.T) {
	defer func(real func(netip.Addr) netip.Addr) { sourceFor = real }(sourceFor)
	sourceFor = func(peer netip.Addr) netip.Addr { return peer }
	list, err := findUpstreams(&hostname.Book{}, answering(nil), "127.0.0.1:1", "10.0.0.1:2", "")
	if want := []string{"127.0.0.1:1", "10.0.0.1:1"}; !slices.Equal(list.addresses, want) || err != nil {
		t.Errorf("it tries %v: %v", list.addresses, err)
	}
}

func TestFailureToConnectGetsItsCause(t *testing.T) {
	role := func(phase string) string {
		return "*5\r\n" + bulkOf("slave") + bulkOf("db1") + ":1\r\n" + bulkOf(phase) + ":0\r\n"
	}
	type replies = map[string]string
	const tls, login = "CONFIG GET tls-replication", "ACL DRYRUN"
	for what, c := range map[string]struct {
		replica, primary        replies
		isLocalOnly, poolHasTLS bool
		cause                   state.Code
		setting                 string
	}{
		"dropped":           {replica: replies{"ROLE": role("connecting")}, cause: state.NoAnswer},
		"refused":           {replica: replies{"ROLE": role("connect")}, primary: replies{login: "+OK\r\n"}, cause: state.RefusesConnections},
		"no account":        {replica: replies{"ROLE": role("connect")}, cause: state.WrongPassword},
		"ROLE is forbidden": {},
		"another client's wrong password": {
			replica: replies{"ROLE": role("connect")}, primary: replies{login: "+OK\r\n", "INFO": bulkOf("errorstat_WRONGPASS:count=3\r\n")},
			cause: state.RefusesConnections,
		},
		"a certificate": {
			replica: replies{"ROLE": role("connect"), tls: settingOf("yes")}, primary: replies{login: "+OK\r\n", "CONFIG GET tls-port": settingOf("1")},
			cause: state.TLSFails,
		},
		"dropped before a TLS terminator": {
			replica: replies{"ROLE": role("connecting"), tls: settingOf("yes")}, primary: replies{"CONFIG GET tls-port": settingOf("0")},
			poolHasTLS: true, cause: state.NoAnswer,
		},
		"TLS is missing for a terminator": {replica: replies{tls: settingOf("no")}, poolHasTLS: true, setting: "tls-replication"},
		"TLS is missing":                  {replica: replies{tls: settingOf("no")}, primary: replies{"CONFIG GET tls-port": settingOf("1")}, setting: "tls-replication"},
		"TLS is unexpected":               {replica: replies{tls: settingOf("yes")}, primary: replies{"CONFIG GET tls-port": settingOf("0")}, setting: "tls-replication"},
		"bound to loopback":               {primary: replies{"CONFIG GET bind": settingOf("127.0.0.1 -::1")}, isLocalOnly: true, setting: "bind"},
		"protected": {isLocalOnly: true, setting: "protected-mode", primary: replies{
			"CONFIG GET bind": settingOf("* -::*"), "CONFIG GET protected-mode": settingOf("yes"), "CONFIG GET requirepass": settingOf(""),
			"ACL WHOAMI": bulkOf("default"),
		}},
	} {
		list := upstreams{addresses: []string{"db1:1", "10.0.0.1:1"}, own: netip.MustParseAddrPort("127.0.1.1:1"), isLocalOnly: c.isLocalOnly}
		op := replset.Relink{Replica: replset.Status{Upstream: "db1:1"}}
		s := Servers{Settings: Settings{TLSAt: func(string) (bool, bool) { return c.poolHasTLS, c.poolHasTLS }}}
		got := s.diagnose(answering(c.replica), answering(c.primary), op, list)
		if got.Cause != c.cause || got.Name != c.setting || got.Address != "db1:1" || got.OtherServers != "10.0.0.1:1" {
			t.Errorf("%s: %+v", what, got)
		}
	}
}

func TestOnlyLinksWithItsOwnLoginAreClosedForAReplica(t *testing.T) {
	own, other := "id=1 user="+userOf("b"), "id=2 user="+userOf("c")
	for what, c := range map[string]struct {
		list string
		ids  []string
		end  replset.LinkEnd
	}{
		"another replica's":        {other + " events=r\n", nil, replset.NoLink},
		"its own":                  {own + " events=r\n", []string{"1"}, replset.OpenLink},
		"its own, full":            {own + " events=rw\n" + other + " events=r\n", []string{"1"}, replset.BlockedLink},
		"perhaps its former login": {own + " events=rw\nid=3 user=default events=rw\n", []string{"1"}, replset.OpenLink},
	} {
		ids, end, err := linksOf(answering(map[string]string{"CLIENT LIST": bulkOf(c.list)}), "b")
		if !slices.Equal(ids, c.ids) || end != c.end || err != nil {
			t.Errorf("%s: %v, %v, %v", what, ids, end, err)
		}
	}
}
