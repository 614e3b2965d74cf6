package integration

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// raftMembers are the settings of proxies that keep the store of their fleet themselves.
type raftMembers struct {
	dir       string
	listen    []string
	addresses []string           // of the links
	links     []*redistest.Relay // the only ways to the members
	joined    int
}

func newRaftMembers(t testing.TB, n int) *raftMembers {
	t.Helper()
	tier.Needs(t, tier.Quiet)
	r := &raftMembers{dir: t.TempDir()}
	for range n {
		listen := redistest.FreeAddress(t)
		link := redistest.StartRelay(t, listen)
		r.listen, r.links, r.addresses = append(r.listen, listen), append(r.links, link), append(r.addresses, link.Addr())
	}
	return r
}

// interrupt separates the members from each other while outage runs.
func (r *raftMembers) interrupt(outage func()) error {
	for _, link := range r.links {
		link.Down()
	}
	outage()
	var errs []error
	for _, link := range r.links {
		errs = append(errs, link.Up())
	}
	return errors.Join(errs...)
}

// inFleet makes a proxy reroute together with others, as the next of the members. The store works once all have started.
func (r *raftMembers) inFleet(c *config.Config) {
	listen, address := r.listen[r.joined], r.addresses[r.joined]
	r.joined++
	c.Topology = config.Topology{Store: "raft", Raft: config.Raft{Address: address, Listen: listen, Members: r.addresses, Data: filepath.Join(r.dir, listen)}}
}

// raftFleet has three servers and four proxies. Three of the proxies are members of the store, each in a process of its
// own. The fourth one follows them.
type raftFleet struct {
	*raftMembers
	servers  []*redistest.Server
	members  []*redistest.Server
	read     []int // how much of each member's log is about earlier processes, in bytes
	follower *ringmain
}

func startRaftFleet(t *testing.T) *raftFleet {
	t.Helper()
	f := &raftFleet{raftMembers: newRaftMembers(t, 3), servers: startRedis(t, 3), read: make([]int, 3)}
	for range f.addresses {
		f.members = append(f.members, startProcess(t, servers(f.servers...), rerouting(soon), f.inFleet))
	}
	f.follower = start(t, servers(f.servers...), rerouting(soon), inFleet(nil), withAdminToken)
	f.serves(t, "all keys are served")
	return f
}

// serves waits until all running proxies serve all keys.
func (f *raftFleet) serves(t *testing.T, what string) {
	t.Helper()
	addresses := []string{f.follower.Addr()}
	for _, m := range f.members {
		if m.Pid() != 0 {
			addresses = append(addresses, m.Addr())
		}
	}
	for _, address := range addresses {
		eventually(t, what, func() bool { return refusals(t, address) == 0 })
	}
}

// log is the log of a member's current process.
func (f *raftFleet) log(t *testing.T, i int) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(f.members[i].Dir(), "output.log"))
	succeed(t, err)
	return string(b[f.read[i]:])
}

// last returns the running member that has last logged a text.
func (f *raftFleet) last(t *testing.T, text string) int {
	t.Helper()
	found := -1
	eventually(t, "a member logs: "+text, func() bool {
		latest := ""
		for i, m := range f.members {
			if m.Pid() == 0 {
				continue
			}
			for line := range strings.Lines(f.log(t, i)) {
				if strings.Contains(line, text) && line > latest { // it begins with the time
					latest, found = line, i
				}
			}
		}
		return found >= 0
	})
	return found
}

// restart restarts member i. log then only returns what the new process logs.
func (f *raftFleet) restart(t *testing.T, i int) {
	t.Helper()
	f.read[i] += len(f.log(t, i))
	succeed(t, f.members[i].Restart())
}

// reroutes kills a server, waits until its keys are served elsewhere, and restarts it.
func (f *raftFleet) reroutes(t *testing.T, server int, when string) {
	t.Helper()
	f.servers[server].Kill()
	eventually(t, "the server is out "+when, func() bool { return f.follower.poolState(t).Servers[server].State == "rerouted" })
	f.serves(t, "the other servers have taken over the keys "+when)
	succeed(t, f.servers[server].Restart())
	eventually(t, "the server is back "+when, func() bool { return f.follower.poolState(t).Servers[server].State == "up" })
}

func TestFleetKeepsItsStoreItself(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	f := startRaftFleet(t)
	f.reroutes(t, 0, "with all members")
	for _, role := range []string{"this proxy leads the Raft cluster", "this proxy decides which servers are in use"} {
		i := f.last(t, role)
		client := dial(t, f.follower.Addr())
		expect(t, "SET", client.do("SET", "kept", role), "+OK\r\n")
		f.members[i].Kill()
		(&fleet{proxies: []*ringmain{f.follower}}).keepsServing(t, "without the member that had logged: "+role)
		expect(t, "GET", client.do("GET", "kept"), fmt.Sprintf("$%d\r\n%s\r\n", len(role), role))
		f.reroutes(t, 1, "without the member that had logged: "+role)
		f.restart(t, i)
		f.serves(t, "the member is back")
	}
}

func TestRollingRestartOfAllMembersIsNotNoticed(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := startRaftFleet(t)
	client, err := redistest.Dial(f.follower.Addr(), 10*testTimeout)
	succeed(t, err)
	defer client.Close()
	stop, failed := make(chan struct{}), make(chan []error, 1)
	go func() {
		var errs []error
		for i := 0; ; i++ {
			tier.Think()
			select {
			case <-stop:
				failed <- errs
				return
			default:
			}
			if _, err := client.Do("SET", fmt.Sprint("key", i%fleetKeys), i); err != nil {
				errs = append(errs, err)
			}
		}
	}()
	for i, m := range f.members {
		succeed(t, m.Terminate(testTimeout))
		f.restart(t, i)
		eventually(t, "the member serves", func() bool { return refusals(t, m.Addr()) == 0 })
	}
	close(stop)
	if errs := <-failed; len(errs) > 0 {
		t.Errorf("%d writes failed during the restarts, first: %v", len(errs), errs[0])
	}
	f.reroutes(t, 2, "after the restarts")
}
