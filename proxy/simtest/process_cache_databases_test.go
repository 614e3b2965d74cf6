package simtest

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/state/record"
	"ringmain/router"
)

const (
	twoDatabases = "[0, 1]"
	secondRefuge = refuge - 1
)

// inDatabase returns a command with at most one key as the history sees it, which knows no databases.
func inDatabase(database int, args []string) []string {
	if database == 0 || len(args) < 2 {
		return args
	}
	return slices.Concat(args[:1], []string{fmt.Sprint(args[1], " in ", database)}, args[2:])
}

// runDatabases is runPool with clients in three databases. In half of the runs, the files get other databases amid the faults.
func runDatabases(seed uint64, trace io.Writer, shared bool) (*poolRun, error) {
	r := newPoolServers(seed, trace, shared, poolMutant{})
	settings, rng := []string{twoDatabases, "[0, 1, 2]", "[0, 2]", ""}, r.w.Rand()
	r.databases, r.selects = settings[rng.IntN(3)], 2
	if rng.IntN(2) == 0 {
		r.databases = settings[rng.IntN(4)]
		r.chaos.After(r.between(time.Second, 7*time.Second), func() {
			r.databases = settings[rng.IntN(4)]
			if isDisturbed := r.sessions > 0 && r.stats.gentle == 0; isDisturbed {
				r.editFiles(r.servers[3])
				return
			}
			for _, p := range r.processes { // a restart during the outage of a gentle run would cost keys
				p.file = r.file(r.servers[:3])
				p.reload()
			}
		})
	}
	return r, r.startCache(seed).play()
}

func TestNoDatabaseReturnsAnOlderValue(t *testing.T) {
	for name, shared := range map[string]bool{"sole": false, "fleet": true} {
		t.Run(name, func(t *testing.T) {
			var rerouted atomic.Int64
			n := costlySeeds(60, 20_000)
			explore(t, n, func(seed uint64, trace io.Writer) error {
				r, err := runDatabases(seed, trace, shared)
				rerouted.Add(int64(r.stats.rerouted))
				return err
			})
			if _, _, replay := oneSeed(t); !replay && rerouted.Load() <= int64(n/4) {
				t.Errorf("keys were only rerouted %d times", rerouted.Load())
			}
		})
	}
}

// in makes new clients select a database.
func (s *cacheScene) in(database int) *cacheScene {
	s.database = database
	return s
}

// has reports whether the key is in a database of a server.
func (s *cacheScene) has(server, database int) bool {
	_, found := s.servers[server].Get(database, s.key)
	return found
}

// directly executes a command in a database of a server, as another application would.
func (s *cacheScene) directly(server, database int, args ...string) *sceneClient {
	defer s.in(s.database)
	c := s.in(database).connect(s.servers[server].Address())
	c.transmit(nil, args...)
	s.require("the server executes "+args[0], c.succeeds())
	return c
}

// setDatabases reloads main with another setting. A follower keeps its file.
func (s *cacheScene) setDatabases(setting string) {
	s.databases = setting
	s.main.file = s.file(s.servers[:3])
	s.main.reload()
}

// reroutes reports whether all processes reroute these further databases.
func (s *cacheScene) reroutes(further ...int) bool {
	return !slices.ContainsFunc(s.processes, func(p *process) bool {
		return !p.serves || p.rerouter.Layout().Databases != router.NewDatabases(further...)
	})
}

func (s *cacheScene) awaitDatabases(further ...int) {
	s.until("the databases have changed", func() bool { return s.reroutes(further...) })
	s.settle()
}

// awaitRefusal waits until main says why the databases stay.
func (s *cacheScene) awaitRefusal(text string) {
	s.require("the change is refused with "+text, s.await(func() bool {
		return strings.Contains(s.main.refusal+s.main.rerouter.Outlook(s.main.Config()).Text, text)
	}))
}

// twoOutages writes the key in database 1 before, during and between two outages of its server. Database 0 keeps its own until it is read.
func twoOutages(s *cacheScene) {
	p := s.processes[0]
	s.in(1).write(p)
	s.takeAway(nodeA)
	s.write(p)
	s.bringBack(nodeA)
	s.read(p)
	s.require("database 0 keeps its key", s.has(nodeA, 0))
	s.write(p)
	s.servers[nodeA].Set(1, s.key+"cold", "cold")
	s.takeAway(nodeA)
	s.read(p)
	s.write(p)
	s.in(0).read(p)
	s.bringBack(nodeA)
	s.require("the key that was seen missing stays so", !s.has(nodeA, 0))
	_, kept := s.servers[nodeA].Get(1, s.key+"cold")
	s.require("database 1 keeps its other key", kept)
}

func addAndRemoveDatabase(s *cacheScene) {
	s.in(1).write(s.main)
	s.setDatabases(twoDatabases)
	s.awaitDatabases(1)
	s.require("no key is lost", s.has(nodeA, 0) && s.has(nodeA, 1))
	twoOutages(s)
	s.setDatabases("")
	s.awaitDatabases()
	s.require("no further database is stored", !strings.Contains(s.markerOn(nodeA)+s.noticeOn(nodeA), "databases"))
	s.in(secondRefuge).write(s.main)
	s.takeAway(nodeB)
	s.bringBack(nodeB)
	s.require("the former refuge keeps its key", s.has(nodeA, secondRefuge))
}

func occupiedRefuge(s *cacheScene) {
	s.in(secondRefuge).write(s.main)
	c := s.connect(s.main.address(0))
	s.setDatabases(twoDatabases)
	s.awaitRefusal("database 14")
	s.require("its client stays connected", c.send("DEL", s.key).succeeds())
	s.awaitDatabases(1)
	s.require("its client is disconnected", !c.send(s.setKey()...).succeeds() && !s.has(nodeA, secondRefuge))
}

// writeDuringClaim lets a key arrive in the future refuge just after it was found empty.
func writeDuringClaim(s *cacheScene) {
	s.setDatabases(twoDatabases)
	s.until("the change is announced", func() bool { return strings.Contains(s.noticeOn(nodeA), `"change"`) })
	s.directly(nodeA, secondRefuge, "SET", s.key, "foreign")
	s.awaitRefusal("database 14")
}

func changeDuringOutage(s *cacheScene) {
	s.in(1).write(s.main)
	s.takeAway(nodeA)
	s.write(s.main)
	s.setDatabases("[0, 2]") // the refuge of database 1 would become that of 2
	s.run(8 * time.Second)
	s.in(2).try(s.main, s.getKey)
	s.awaitRefusal("all nodes must be in use")
	s.bringBack(nodeA)
	s.awaitDatabases(2)
	s.in(1).read(s.main)
}

func outsiderDelaysDatabases(s *cacheScene) {
	c := s.directly(nodeB, 0, "CLIENT", "SETNAME", peers.Name("ab12"))
	s.setDatabases(twoDatabases)
	s.awaitRefusal(peers.Name("ab12"))
	c.transmit(nil, "CLIENT", "SETNAME", peers.PlansName)
	s.awaitDatabases(1)
}

// foundAnew replaces the fleet by one with an empty store and these databases. The servers keep their markers.
func (s *cacheScene) foundAnew(setting string) {
	for _, p := range s.processes {
		p.kill()
	}
	s.settle()
	clear(s.store.texts)
	for _, host := range s.servers {
		host.Remove(refuge, state.NoticeKey)
	}
	s.databases = setting
	s.main.file = s.file(s.servers[:3])
	for _, p := range s.processes {
		p.start()
	}
}

func foundedOnOccupiedRefuge(s *cacheScene) {
	s.in(secondRefuge).write(s.main)
	s.foundAnew(twoDatabases)
	s.awaitStatus(nodeA, "left to the operator", func(status state.Status) bool { return strings.Contains(status.Reason, "database 14") })
	s.require("the key stays", s.has(nodeA, secondRefuge))
}

func foundedWithoutDatabases(s *cacheScene) {
	s.takeAway(nodeA)
	s.in(1).write(s.main)
	s.foundAnew("")
	s.bringBack(nodeA)
	s.require("the former refuge is empty", !s.has(nodeB, secondRefuge))
}

func foreignKeyInRefuge(s *cacheScene) {
	s.directly(nodeA, secondRefuge, "SET", s.key, "foreign")
	s.until("rerouting ends", func() bool { return strings.Contains(s.main.rerouter.Trouble().Text, "database 14") })
}

// delayedWriteInRefuge keeps a write on its way to the refuge while its server returns. The next outage must not show it.
func delayedWriteInRefuge(s *cacheScene) {
	s.takeAway(nodeA)
	s.in(1).read(s.main)
	c, release := s.delayWrite()
	s.unreachable[nodeA] = false
	s.run(2 * time.Second)
	release()
	c.succeeds()
	s.bringBack(nodeA)
	s.write(s.main)
	s.takeAway(nodeA)
	s.read(s.main)
	s.require("the refuge is empty", !s.has(nodeB, secondRefuge))
}

// clientInAnnouncedRefuge selects the future refuge when the follower knows of the claim.
func clientInAnnouncedRefuge(s *cacheScene) {
	s.setDatabases(twoDatabases)
	s.until("the change is announced", func() bool { return strings.Contains(s.noticeOn(nodeA), `"change"`) })
	s.evictRosters(nodeA, nodeB, nodeC) // so that the announcement lasts
	s.run(500 * time.Millisecond)
	c := s.connect(s.follower.address(0))
	c.transmit(nil, "SELECT", fmt.Sprint(secondRefuge))
	s.require("the refuge cannot be selected", !c.succeeds())
}

// duringOutage returns a script in which something happens in database 1 while the key's server is out.
func duringOutage(events func(*cacheScene)) func(*cacheScene) {
	return func(s *cacheScene) {
		s.in(1).write(s.main)
		s.takeAway(nodeA)
		events(s)
		s.bringBack(nodeA)
		s.read(s.main)
	}
}

// databaseScripts returns the scenes. The names of those with a fleet end with " in a fleet".
func databaseScripts() (all []cacheScript) {
	both := []cacheScript{
		{name: "two outages", databases: twoDatabases, play: twoOutages},
		{name: "a database comes and goes", play: addAndRemoveDatabase},
		{name: "an occupied refuge", play: occupiedRefuge},
		{name: "a change during an outage", databases: twoDatabases, play: changeDuringOutage},
		{name: "a foreign key", databases: twoDatabases, play: foreignKeyInRefuge},
		{name: "a delayed write", databases: twoDatabases, play: delayedWriteInRefuge},
		{name: "a restart", databases: twoDatabases, play: duringOutage(func(s *cacheScene) {
			s.write(s.main)
			s.relaunch(s.main)
		})},
		{name: "a transaction", databases: twoDatabases, play: duringOutage(func(s *cacheScene) {
			s.read(s.main)
			c := s.connect(s.main.address(1))
			c.sendTransaction(s.setKey()...)
			s.require("the transaction succeeds", c.succeeds())
		})},
	}
	inFleets := []cacheScript{
		{name: "a write during the claim", play: writeDuringClaim},
		{name: "a client during the claim", play: clientInAnnouncedRefuge},
		{name: "an outsider", play: outsiderDelaysDatabases},
		{name: "a start on an occupied refuge", play: foundedOnOccupiedRefuge},
		{name: "a start without the databases", databases: twoDatabases, play: foundedWithoutDatabases},
		{name: "a late write", databases: twoDatabases, play: duringOutage(func(s *cacheScene) { s.overtake(s.setKey()) })},
		{name: "an evicted record", databases: twoDatabases, play: duringOutage(func(s *cacheScene) {
			s.write(s.follower)
			s.servers[nodeB].Remove(secondRefuge, record.Key(nodeA))
		})},
	}
	for _, script := range slices.Concat(both, inFleets) {
		script.name, script.fleet = script.name+" in a fleet", true
		all = append(all, script)
	}
	return append(all, both...)
}

func TestFurtherDatabasesHaveTheirOwnRefuges(t *testing.T) { playCacheScripts(t, databaseScripts()) }
