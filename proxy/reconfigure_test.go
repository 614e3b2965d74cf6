package proxy

import (
	"testing"

	"ringmain/internal/command"
	"ringmain/proxy/local"
	"ringmain/proxy/users"
	"ringmain/router"
)

// listenerScene is a client of a listener with the accounts ann (admin) and bob (write).
type listenerScene struct {
	*scene
	listener *local.Listener
	users    *users.Set
}

func newListenerScene(t *testing.T) *listenerScene {
	core, loop := newTestCore(t, 1)
	l := &listenerScene{scene: &scene{T: t, core: core, loop: loop, client: &fakeConn{keep: true}}}
	l.listener = local.NewListener(local.ListenerSettings{Scope: router.ByRoutes, Users: l.accounts(command.AccessWrite)})
	l.s = core.NewSession(1, 0).Through(l.listener)
	l.s.Opened(l.client, nil)
	return l
}

// accounts replaces the accounts: ann may do everything, and bob has this access.
func (l *listenerScene) accounts(bob command.Access) *users.Set {
	l.users = users.New(l.users)
	l.users.Add(users.User{Name: "ann", Access: command.AccessAdmin}, "1", "")
	l.users.Add(users.User{Name: "bob", Access: bob}, "2", "")
	return l.users.Complete()
}

// reconfigure applies other settings of the listener.
func (l *listenerScene) reconfigure(s local.ListenerSettings) {
	l.listener.Use(s)
	cfg := *l.core.Config
	l.core.Reconfigure(&cfg)
}

func TestRemovedPermissionCountsFromTheNextCommand(t *testing.T) {
	l := newListenerScene(t)
	l.sends("AUTH bob 2\r\nSET a 1\r\nMULTI\r\nSET a 2\r\n")
	l.server("+OK\r\n")
	l.gets("+OK\r\n+OK\r\n+OK\r\n+QUEUED\r\n")
	l.reconfigure(local.ListenerSettings{Scope: router.ByRoutes, Users: l.accounts(command.AccessRead)})
	l.sends("EXEC\r\nSET a 3\r\nGET a\r\n")
	l.server("$1\r\n1\r\n")
	l.gets("-EXECABORT Transaction discarded because of previous errors.\r\n" + deniedFor("set") + "$1\r\n1\r\n")
}

func TestUnchangedAccountsKeepTheirClientsState(t *testing.T) {
	l := newListenerScene(t)
	l.sends("AUTH bob 2\r\nMULTI\r\nSET a 2\r\n")
	l.gets("+OK\r\n+OK\r\n+QUEUED\r\n")
	user := l.s.User()
	l.reconfigure(local.ListenerSettings{Scope: router.ByRoutes, Users: l.accounts(command.AccessWrite)})
	if l.s.User() != user || l.s.tx().Aborted || l.client.closed {
		t.Errorf("the same account: %v; transaction aborted: %v; closed: %v", l.s.User() == user, l.s.tx().Aborted, l.client.closed)
	}
}

// Clients end when their listener or account is gone, but get the pending replies first.
func TestClientsOfRemovedAccountsAndListenersGetPendingReplies(t *testing.T) {
	annOnly := users.New(nil)
	annOnly.Add(users.User{Name: "ann", Access: command.AccessAdmin}, "1", "")
	for name, settings := range map[string]local.ListenerSettings{
		"account removed":      {Scope: router.ByRoutes, Users: annOnly.Complete()},
		"all accounts removed": {Scope: router.ByRoutes},
		"listener removed":     {Closed: true},
	} {
		t.Run(name, func(t *testing.T) {
			l := newListenerScene(t)
			l.sends("AUTH bob 2\r\nGET a\r\n")
			l.reconfigure(settings)
			l.sends("GET b\r\n")
			if l.client.closed {
				t.Error("closed before the pending reply")
			}
			l.server("$1\r\n1\r\n")
			l.gets("+OK\r\n$1\r\n1\r\n")
			if !l.client.closed {
				t.Error("not closed")
			}
		})
	}
}

func TestClientsMustLogInOnceThereAreAccounts(t *testing.T) {
	l := newListenerScene(t)
	l.reconfigure(local.ListenerSettings{Scope: router.ByRoutes})
	l.sends("GET a\r\n")
	l.server("$1\r\n1\r\n")
	l.reconfigure(local.ListenerSettings{Scope: router.ByRoutes, Users: l.users})
	l.sends("GET a\r\nAUTH bob 2\r\nGET a\r\n")
	l.server("$1\r\n1\r\n")
	l.gets("$1\r\n1\r\n-NOAUTH Authentication required.\r\n+OK\r\n$1\r\n1\r\n")
}
