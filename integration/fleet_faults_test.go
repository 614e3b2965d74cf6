package integration

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/ledger"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// fleetStore is a store in which the proxies of a test agree.
type fleetStore struct {
	name string
	// start starts the store. Each member of the fleet gets the option. interrupt makes the store unavailable while
	// outage runs.
	start func(t *testing.T) (member option, interrupt func(outage func()) error)
}

var fleetStores = []fleetStore{
	{"etcd", func(t *testing.T) (option, func(func()) error) {
		etcd := redistest.StartEtcd(t)
		return inFleet(etcd), func(outage func()) error { return suspended(outage, etcd) }
	}},
	{"zookeeper", func(t *testing.T) (option, func(func()) error) {
		z := redistest.StartZooKeeper(t)
		return withZooKeeper(z), func(outage func()) error { return suspended(outage, z) }
	}},
	{"quorum", func(t *testing.T) (option, func(func()) error) {
		q := startFleetQuorum(t)
		q.initialise(t)
		return inFleetOn(q), func(outage func()) error { return suspended(outage, q.servers[0].Server, q.servers[1].Server) }
	}},
	{"raft", func(t *testing.T) (option, func(func()) error) {
		r := newRaftMembers(t, 3)
		return r.inFleet, r.interrupt
	}},
}

// suspended suspends processes while outage runs.
func suspended(outage func(), list ...*redistest.Server) error {
	for _, s := range list {
		if err := s.Stop(); err != nil {
			return err
		}
	}
	outage()
	for _, s := range list {
		if err := s.Continue(); err != nil {
			return err
		}
	}
	return nil
}

// Clients use three proxies that agree in a store, and two that follow. Two of five servers are killed, paused, and
// restarted empty or with an old dump, in turn. Meanwhile, one proxy is suspended or killed again and again, the links
// between another one and the faulty servers are cut in one or both directions, and the store is interrupted.
func TestNothingStaleIsReadThroughAFleet(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Turn, tier.Race)
	for i, store := range fleetStores {
		t.Run(store.name, func(t *testing.T) {
			if store.name != "raft" {
				tier.Variant(t, "another store")
			}
			t.Parallel()
			lasts := 12 * time.Second
			if torture() {
				lasts = 10 * time.Minute
			}
			tr := newRerouteTest(t, uint64(50+i), 5, 2)
			for _, v := range tr.faulty {
				v.longest = 3 * time.Second
			}
			tr.options.MayDie, tr.options.MayClose = true, true
			member, interrupt := store.start(t)
			links := []*redistest.Relay{redistest.StartRelay(t, tr.servers[0].Addr()), redistest.StartRelay(t, tr.servers[1].Addr())}
			throughLinks := func(c *config.Config) {
				mainPool(c).Through = map[string]string{tr.servers[0].Addr(): links[0].Addr(), tr.servers[1].Addr(): links[1].Addr()}
			}

			victim := startProcess(t, tr.addresses, rerouting(soon), noticingPauses, member)
			tr.options.Others = []string{victim.Addr()}
			for _, options := range [][]option{{member, throughLinks}, {inFleet(nil), throughLinks}, {inFleet(nil)}} {
				tr.options.Others = append(tr.options.Others, start(t, tr.addresses, append([]option{rerouting(soon), noticingPauses}, options...)...).Addr())
			}
			tr.notices = 2 // with the roster
			tr.serve(t, member)

			d := newDisturbances(t, uint64(i))
			tr.calm = d.pause
			d.repeat(t, "a proxy suspended or killed", func(rng *rand.Rand) error {
				if rng.IntN(4) == 0 {
					victim.Kill()
					pause(rng, 4*time.Second)
					return victim.Restart()
				}
				return suspended(func() { pause(rng, 4*time.Second) }, victim)
			})
			d.repeat(t, "links cut", func(rng *rand.Rand) error { return cutLinks(rng, links) })
			d.repeat(t, "the store interrupted", func(rng *rand.Rand) error {
				<-time.After(3 * time.Second) // long enough for changes in between
				return interrupt(func() { pause(rng, 3*time.Second) })
			})
			tr.injectFaults(t, lasts, append(slices.Clip(pauses), crashes...))
			d.end()
			t.Log(d)
			tr.check(t)
			tr.checkCoverage(t)
		})
	}
}

// pause waits for a random time.
func pause(rng *rand.Rand, longest time.Duration) {
	<-time.After(time.Duration(rng.Int64N(int64(longest))))
}

// cutLinks loses all packets in one or both directions for a while. Afterwards, the senders repeat those of connections
// that are still open.
func cutLinks(rng *rand.Rand, links []*redistest.Relay) error {
	directions := [][]redistest.Direction{{redistest.ToServer}, {redistest.ToClient}, {redistest.ToServer, redistest.ToClient}}[rng.IntN(3)]
	cut := links[rng.IntN(len(links)):]
	for _, d := range directions {
		for _, link := range cut {
			link.HoldNew(d, true)
			for _, l := range link.Links() {
				l.Hold(d)
			}
		}
	}
	pause(rng, 4*time.Second)
	for _, d := range directions {
		for _, link := range cut {
			link.HoldNew(d, false)
			for _, l := range link.Links() {
				if l.Ended(d) {
					l.Reset()
				} else {
					l.Release(d)
				}
			}
		}
	}
	return nil
}

// disturbances are faults that happen again and again, each in a goroutine of its own.
type disturbances struct {
	seed    uint64
	stop    chan struct{}
	end     func() // waits until all disturbances have ended
	wait    sync.WaitGroup
	running sync.RWMutex // locked for reading during each disturbance
	mu      sync.Mutex
	counts  map[string]int
}

func newDisturbances(t *testing.T, seed uint64) *disturbances {
	d := &disturbances{seed: seed, stop: make(chan struct{}), counts: map[string]int{}}
	d.end = sync.OnceFunc(func() {
		close(d.stop)
		d.wait.Wait()
	})
	t.Cleanup(d.end)
	return d
}

// repeat calls disturb with random pauses until end is called.
func (d *disturbances) repeat(t *testing.T, name string, disturb func(rng *rand.Rand) error) {
	rng := ledger.Random(d.seed, len(name))
	d.wait.Go(func() {
		for {
			select {
			case <-d.stop:
				return
			case <-time.After(time.Duration(rng.Int64N(int64(2 * time.Second)))):
			}
			d.running.RLock()
			err := disturb(rng)
			d.running.RUnlock()
			if err != nil {
				t.Errorf("%s: %v", name, err)
				return
			}
			d.mu.Lock()
			d.counts[name]++
			d.mu.Unlock()
		}
	})
}

// pause waits until the running disturbances have ended, and then calls the function do. No new one begins until do returns.
func (d *disturbances) pause(do func()) {
	d.running.Lock()
	defer d.running.Unlock()
	d.mu.Lock()
	d.counts["pause"]++
	d.mu.Unlock()
	do()
}

// String says how often each disturbance happened.
func (d *disturbances) String() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return fmt.Sprint(d.counts)
}
