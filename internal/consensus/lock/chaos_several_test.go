package lock

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/tier"
)

// collector is a client that takes, extends and releases several locks at once, as some libraries do.
type collector struct {
	*chaos
	index    int
	identity *client // represents it in the checker
	rate     float64
	request  Request
	held     []*claim
	begun    int
}

// ask lets a random proxy execute an operation on the request. reply is called once.
func (c *collector) ask(operate func(e *Engine, r Request, done func(Result)) (cancel func()), reply func(r Result, decided time.Duration)) {
	p, request := c.proxies[c.random.IntN(len(c.proxies))], c.request
	c.begun++
	begun := c.begun
	receive := func(r Result, decided time.Duration) {
		if begun == c.begun {
			c.begun++
			c.log("collector %d: %q: %+v", c.index, request, r)
			reply(r, decided)
		}
	}
	sendBack := func(r Result) {
		decided := c.now
		c.after(c.delay(), func() {
			if !p.crashed {
				receive(r, decided)
			}
		})
	}
	c.after(c.delay(), func() {
		p.do(func() { operate(p.engine, request, sendBack) })
	})
	c.after(clientTimeout, func() { receive(failed("gone"), c.now) })
}

func (c *collector) idle() {
	c.held = nil
	if c.now < c.end {
		c.after(time.Duration(c.random.Int64N(int64(c.pace*300*time.Millisecond))), c.acquire)
	}
}

// acquire requests one or several random locks.
func (c *collector) acquire() {
	c.request = Request{Token: fmt.Sprintf("several%d", c.index), TTL: c.ttl()} // always the same token
	shuffled := c.random.Perm(len(c.locks))
	for _, i := range shuffled[:1+c.random.IntN(len(c.locks))] {
		c.request.Keys = append(c.request.Keys, c.locks[i])
	}
	operate := (*Engine).Acquire
	if c.random.IntN(2) == 0 {
		operate = (*Engine).AcquireOrExtend
	}
	c.ask(operate, func(r Result, decided time.Duration) {
		if r.Verdict != Yes {
			c.idle()
			return
		}
		for _, k := range c.request.Keys {
			c.held = append(c.held, c.granted(c.identity, k, decided+c.duration()))
		}
		c.use()
	})
}

func (c *collector) ttl() time.Duration {
	return 100*time.Millisecond + time.Duration(c.random.Int64N(int64(chaosMaxTTL-100*time.Millisecond))).Truncate(time.Millisecond)
}

// duration is the TTL, measured by the client's clock.
func (c *collector) duration() time.Duration { return time.Duration(float64(c.request.TTL) / c.rate) }

// use keeps the locks for a while, and then extends or releases them.
func (c *collector) use() {
	c.after(time.Duration(c.random.Int64N(int64(max(c.held[0].until-c.now, 0)+5*time.Millisecond))), func() {
		if c.random.IntN(3) == 0 {
			c.extend()
			return
		}
		for _, claim := range c.held {
			claim.until = min(claim.until, c.now)
		}
		c.ask((*Engine).Release, func(Result, time.Duration) { c.idle() })
	})
}

func (c *collector) extend() {
	c.request.TTL = c.ttl()
	for _, claim := range c.held { // from now on, the extension may have shortened them
		claim.until = min(claim.until, c.now+c.duration())
	}
	c.ask((*Engine).Extend, func(r Result, decided time.Duration) {
		for _, claim := range c.held {
			if r.Verdict == Yes && claim.valid(c.now) {
				c.extended++
				claim.until = max(claim.until, decided+c.duration())
			}
		}
		c.use()
	})
}

// newSeveral is like newChaos, but most clients take several locks at once.
func newSeveral(seed uint64, mutant string) *chaos {
	c := newChaos(seed, mutant)
	c.locks = []string{"lock:0", "lock:1", "lock:2"}
	for i := range 4 {
		k := &collector{chaos: c, index: i, identity: &client{index: 100 + i}, rate: c.rate()}
		c.after(0, k.idle)
	}
	c.clients = c.clients[:2]
	return c
}

func TestTwoClientsNeverHoldOneOfSeveralLocks(t *testing.T) {
	grants, extended := 0, 0
	seeds := tier.Seeds(10, 100)
	for i := range uint64(seeds) {
		seed := tier.FirstSeed(t) + i
		c := newSeveral(seed, "")
		c.run(chaosLength)
		c.checkLeftovers()
		if len(c.found) > 0 {
			t.Errorf("seed %d: %s", seed, strings.Join(c.found, "\n"))
		}
		grants, extended = grants+c.grants, extended+c.extended
	}
	t.Logf("%d grants, %d extended", grants, extended)
	if grants < 100*seeds || extended < 10*seeds {
		t.Error("too few locks were taken for a meaningful test")
	}
}

func TestCheckerFindsMutantsWithSeveralLocks(t *testing.T) {
	tier.Long(t)
	for _, mutant := range []string{"no quarantine", "rollback of votes that were not created", "late deletes that do not look at the op"} {
		found := false
		for seed := uint64(1); seed <= 100 && !found; seed++ {
			c := newSeveral(seed, mutant)
			c.run(chaosLength)
			found = len(c.found) > 0
		}
		if !found {
			t.Errorf("%s: the checker found nothing", mutant)
		}
	}
}
