package proxy

import (
	"testing"

	"ringmain/proxy/servers"
	"ringmain/router"
)

// A follower whose file lacks the databases lets clients select their refuges until it has its first plan.
func TestHeldCommandDoesNotReachADatabaseThatHasBecomeARefuge(t *testing.T) {
	for databases, want := range map[router.Databases]int{0: 1, router.NewDatabases(1): 0} {
		if sent := sentAfterPlan(t, databases); len(sent) != want {
			t.Errorf("with the databases %v, the server gets %q", databases, sent)
		}
	}
}

// sentAfterPlan holds a write in database 14 until a plan with these databases arrives, and returns what the server gets then.
func sentAfterPlan(t *testing.T, databases router.Databases) (sent []string) {
	r := newRerouteScene(t, 1)
	set := &r.core.Servers
	r.core.Backends[0].Facts.SetDatabases(16)
	r.sends("SELECT 14\r\n")
	r.gets("+OK\r\n")
	r.forwards(router.Place{Database: 14}, "GET k", "$-1\r\n")
	set.Server(0).Hold()
	left := r.sends("SET k v\r\n")

	list, err := set.Snapshot().ListBy(0, []router.Slot{{Name: "a", Address: "a", Weight: 1}}, router.Rule{Databases: databases})
	if err != nil {
		t.Fatal(err)
	}
	set.Follow(0, &servers.Plan{List: list, Held: -1, Uses: []servers.Use{{Address: set.Server(0).Address(), RunID: set.Server(0).RunID()}}})
	r.resumes(left)
	r.settle()
	for _, conn := range r.conns {
		sent = append(sent, conn.requests...)
	}
	return sent
}
