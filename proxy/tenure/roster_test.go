package tenure

import (
	"fmt"
	"testing"
)

// rosterOf returns members that have ceded their clients to each other.
func rosterOf(addresses ...string) *Roster {
	r := &Roster{}
	for _, address := range addresses {
		r.Members = append(r.Members, Member{Address: address, Stint: address, Ceded: addresses})
	}
	return r
}

func (r *Roster) addressFor(client string) string {
	m, _ := r.Named(client)
	return m.Address
}

func TestClientsAreSpreadAndOnlyThoseOfAMissingMemberMove(t *testing.T) {
	all, shares := rosterOf("a:1", "b:1", "c:1"), map[string]int{}
	for i := range 240 {
		client := fmt.Sprintf("10.0.0.%d:1", i)
		named := all.addressFor(client)
		shares[named]++
		if again := rosterOf("c:1", "a:1", "b:1").addressFor(fmt.Sprintf("[::ffff:10.0.0.%d]:2", i)); again != named {
			t.Errorf("%s is sent to %s and to %s", client, named, again)
		}
		if after := rosterOf("a:1", "b:1").addressFor(client); named != "c:1" && after != named {
			t.Errorf("%s moves from %s to %s", client, named, after)
		}
	}
	if min(shares["a:1"], shares["b:1"], shares["c:1"]) < 60 {
		t.Errorf("the shares are %v", shares)
	}
}

func TestOnlyLocalClientsAreSentToALoopbackAddress(t *testing.T) {
	r := rosterOf("127.0.0.1:1", "[::1]:1", "localhost:1")
	if local, distant := r.addressFor("127.0.0.1:9"), r.addressFor("10.0.0.9:9"); local == "" || distant != "" {
		t.Errorf("a local client is sent to %q, and another to %q", local, distant)
	}
}
