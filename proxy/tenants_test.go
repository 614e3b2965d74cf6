package proxy

import (
	"testing"

	"ringmain/internal/command"
	"ringmain/proxy/users"
	"ringmain/router"
)

// newTenantScene returns a client that has not logged in. There are two accounts with a key_prefix,
// and one without.
func newTenantScene(t *testing.T) *scene {
	t.Helper()
	sc := newScene(t)
	set := users.New(nil)
	set.Add(users.User{Name: "a", Access: command.AccessAdmin, KeyPrefix: "a:"}, "p", "")
	set.Add(users.User{Name: "b", Access: command.AccessRead, KeyPrefix: "b:"}, "p", "")
	set.Add(users.User{Name: "all", Access: command.AccessAdmin}, "p", "")
	sc.core.Users, sc.core.Local.Users = set, set
	return sc.newClient(2)
}

func TestAuthAsOtherTenantWaitsForPendingReplies(t *testing.T) {
	sc := newTenantScene(t)
	sc.sends("AUTH a p\r\n")
	sc.gets("+OK\r\n")
	left := sc.sends("BLPOP_ x\r\nLMPOP 1 k LEFT\r\nAUTH b p\r\nACL WHOAMI\r\n")
	if left != "AUTH b p\r\nACL WHOAMI\r\n" {
		t.Fatalf("the session has not processed %q", left)
	}
	sc.gets("-ERR unknown command 'BLPOP_', with args beginning with: 'x' \r\n")
	sc.server("*2\r\n$3\r\na:k\r\n*1\r\n$1\r\nv\r\n")
	sc.gets("*2\r\n$1\r\nk\r\n*1\r\n$1\r\nv\r\n")
	if left = sc.sends(left); left != "" {
		t.Fatalf("the session has not processed %q", left)
	}
	sc.gets("+OK\r\n$1\r\nb\r\n")
}

func TestAuthWithoutKeyPrefixDoesNotWait(t *testing.T) {
	sc := newTenantScene(t)
	sc.sends("AUTH all p\r\nGET k\r\nAUTH a p\r\nGET k\r\n")
	sc.server("$1\r\n1\r\n$1\r\n2\r\n")
	sc.gets("+OK\r\n$1\r\n1\r\n+OK\r\n$1\r\n2\r\n")
}

func TestAuthAsOtherTenantEndsTransaction(t *testing.T) {
	sc := newTenantScene(t)
	sc.sends("AUTH a p\r\nMULTI\r\nSET k 1\r\nAUTH b p\r\n")
	sc.gets("+OK\r\n+OK\r\n+QUEUED\r\n-ERR command 'auth' is not supported: not within MULTI\r\n")
	sc.sends("RESET\r\nEXEC\r\nAUTH b p\r\nEXEC\r\n")
	sc.gets("+RESET\r\n-EXECABORT Transaction discarded because of: NOAUTH Authentication required.\r\n+OK\r\n-ERR EXEC without MULTI\r\n")
}

func TestTenantGetsInvalidationsOnlyForItsKeys(t *testing.T) {
	sc := newTenantScene(t)
	sc.sends("AUTH a p\r\n")
	sc.gets("+OK\r\n")
	sc.s.Conns().Pushed(nil, []byte(">2\r\n$10\r\ninvalidate\r\n*2\r\n$3\r\na:k\r\n$3\r\nb:k\r\n"))
	sc.gets(">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n")
}

func TestScopeOfKeyPrefixIsItsPool(t *testing.T) {
	pools := []router.Pool{{Name: "main", Servers: []router.Server{{Name: "m", Weight: 1}}}, {Name: "other", Servers: []router.Server{{Name: "o", Weight: 1}}}}
	s, err := router.New(1, pools, []router.Route{{Pool: "main"}, {Prefix: "t:", Pool: "other"}, {Prefix: "u:x", Pool: "other"}, {Prefix: "v:x", Pool: "main"}})
	if err != nil {
		t.Fatal(err)
	}
	other, _ := s.ScopeOf("other")
	main, _ := s.ScopeOf("main")
	for prefix, want := range map[string]router.Scope{"t:": other, "t:a:": other, "u:": router.ByRoutes, "v:": main, "w:": main, "t": router.ByRoutes} {
		if got := s.Narrow(router.ByRoutes, []byte(prefix)); got != want {
			t.Errorf("%s: %v, want %v", prefix, got, want)
		}
	}
	if got := s.Narrow(main, []byte("t:")); got != main {
		t.Errorf("with a listener for one pool: %v", got)
	}
}
