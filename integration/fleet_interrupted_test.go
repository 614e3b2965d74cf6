package integration

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// sharedPlan is a part of the plan of a fleet, which every server has.
type sharedPlan struct {
	Servers []struct {
		Name   string
		Weight int
	}
	Change *struct{ Server int }
}

// planOn returns the plan that a server has, or an empty one.
func planOn(c *redistest.Conn) (p sharedPlan) {
	text, _ := c.Do("GET", "__ringmain:plan")
	if s, ok := text.(string); ok {
		_, plan, _ := strings.Cut(s, "{")
		_ = json.Unmarshal([]byte("{"+strings.TrimSuffix(plan, "]")), &p) // from format 2 on, it is in an array
	}
	return p
}

// weightOf returns the weight of a server, or -1 if it is not in the list. A plan that could not be read has no list, so the
// server counts as present.
func (p *sharedPlan) weightOf(name string) int {
	if len(p.Servers) == 0 {
		return 1
	}
	for _, s := range p.Servers {
		if s.Name == name {
			return s.Weight
		}
	}
	return -1
}

// failedWrites are the errors that clients get while they write to proxies.
type failedWrites struct {
	stop chan struct{}
	work sync.WaitGroup
	mu   sync.Mutex
	errs map[string]int
}

func writeThrough(t *testing.T, proxies []*ringmain) *failedWrites {
	w := &failedWrites{stop: make(chan struct{}), errs: map[string]int{}}
	for _, r := range proxies {
		client := dial(t, r.Addr())
		w.work.Go(func() {
			defer client.Close()
			for i := 0; ; i++ {
				tier.Think()
				select {
				case <-w.stop:
					return
				default:
				}
				if reply := client.do("SET", fmt.Sprint("key", i%fleetKeys), "value"); reply[0] == '-' {
					w.mu.Lock()
					w.errs[reply]++
					w.mu.Unlock()
				}
			}
		})
	}
	return w
}

// list returns the errors until now.
func (w *failedWrites) list() (errs []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for text := range w.errs {
		errs = append(errs, text)
	}
	return errs
}

// end stops the clients, and returns all errors.
func (w *failedWrites) end() []string {
	close(w.stop)
	w.work.Wait()
	return w.list()
}

func TestRemovalOfAServerSurvivesItsCoordinator(t *testing.T) {
	tier.Variant(t, "further faults")
	tier.Needs(t, tier.Race)
	// Each step but the first may already be over when the test looks.
	for killedWhen, reached := range map[string]func(p sharedPlan) bool{
		"the removal is announced":            func(p sharedPlan) bool { return p.Change != nil && p.weightOf("b") > 0 },
		"the keys have other servers":         func(p sharedPlan) bool { return p.weightOf("b") <= 0 },
		"the server's departure is announced": func(p sharedPlan) bool { return p.Change != nil && p.weightOf("b") == 0 || p.weightOf("b") < 0 },
		"the server has left":                 func(p sharedPlan) bool { return p.Change == nil && p.weightOf("b") < 0 },
	} {
		t.Run(killedWhen, func(t *testing.T) {
			t.Parallel()
			list, etcd := startRedis(t, 4), redistest.StartEtcd(t)
			coordinator := startProcess(t, servers(list...), rerouting(patient), inFleet(etcd))
			eventually(t, "a proxy decides", func() bool { return refusals(t, coordinator.Addr()) == 0 })
			f := &fleet{}
			for _, store := range []*redistest.Server{etcd, nil} { // commands on moving keys fail after the timeout
				f.proxies = append(f.proxies, start(t, servers(list...), rerouting(patient), requestTimeout(3*time.Second), inFleet(store), withAdminToken))
			}
			f.serves(t, "all keys are served")
			server, err := redistest.Dial(list[0].Addr(), 10*testTimeout)
			succeed(t, err)
			defer server.Close()
			_, err = server.Do("SELECT", "15")
			succeed(t, err)

			clients := writeThrough(t, f.proxies)
			removed := make(chan string, 1)
			o := newOperator(t, f.proxies[0])
			go func() {
				out, err := o.run("servers", "main", "remove", "b", "--yes")
				removed <- fmt.Sprint(out, err)
			}()
			eventually(t, killedWhen, func() bool { return reached(planOn(server)) })
			coordinator.Kill()
			if killedWhen == "the removal is announced" { // some keys have no server until another proxy decides
				succeed(t, etcd.Stop())
				eventually(t, "the commands on these keys fail", func() bool { return len(clients.list()) > 0 })
				succeed(t, etcd.Continue())
			}
			eventually(t, "the server has left", func() bool { p := planOn(server); return p.Change == nil && p.weightOf("b") < 0 })
			if out := <-removed; !strings.HasSuffix(out, "<nil>") {
				t.Errorf("the operator gets: %s", out)
			}
			f.serves(t, "all keys are served without the server")
			for _, text := range clients.end() {
				if !strings.Contains(text, `the next server of this key in pool "main" cannot be used yet`) {
					t.Errorf("a client gets %s", text)
				}
			}
		})
	}
}
