package simtest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/state/record"
	"ringmain/internal/testkit/history"
	"ringmain/internal/testkit/tier"
	"ringmain/internal/topology/rerouting"
)

// These scenes are about the return of a server whose record is long. A few long names stand for many short ones.

const (
	longName = 32 << 10
	// longRecord is how many long names exceed what a return deletes while commands wait.
	longRecord = 70
)

// longOutage is a scene in which a is out, and has an old value of the key.
type longOutage struct {
	*cacheScene
	used []string // further keys of a that clients have read meanwhile
	// deletedLate counts the keys that a has deleted while commands waited.
	deletedLate int
}

func beginLongOutage(s *cacheScene) *longOutage {
	o := &longOutage{cacheScene: s}
	s.servers[nodeA].Set(s.database, s.key+"cold", "cold")
	s.writeInOutage()
	s.addRule(func(q query) []byte {
		if o.deletes(q) && o.isHeld() {
			o.deletedLate += len(q.args) - 1
		}
		return nil
	})
	return o
}

func (o *longOutage) deletes(q query) bool {
	return q.to == nodeA && q.is("UNLINK") && q.isFromRerouter()
}

func (o *longOutage) isHeld() bool { return o.main.cores[0].Servers.Server(nodeA).Held() }

// readMany reads n more keys that a has, through the first loop of main or the follower.
func (o *longOutage) readMany(n int) {
	p := o.main
	if o.shared {
		p = o.follower
	}
	c := o.connect(p.address(0))
	for range n {
		key := fmt.Sprint(o.key, len(o.used), strings.Repeat("x", longName))
		o.used = append(o.used, key)
		o.servers[nodeA].Set(o.database, key, "old")
		c.transmit(nil, "GET", key)
	}
	o.require("the keys can be read", c.succeeds())
}

// delayEach keeps certain commands of the controller in the network for a time.
func (o *longOutage) delayEach(trip time.Duration, hits func(query) bool) {
	arrived := map[*inbound]int{}
	o.delayed = &commandDelay{hits: func(q query) bool {
		if arrived[q.inbound] > 0 {
			arrived[q.inbound]--
			return false
		}
		if !q.isFromRerouter() || !hits(q) {
			return false
		}
		o.chaos.After(trip, func() {
			arrived[q.inbound], q.delay = len(q.queue), nil
			q.proceed()
		})
		return true
	}}
}

func (q query) removesFromRecord() bool { return q.is("EVAL", record.Remove) }

// end brings a back, and checks what it has kept. emptied is a part of the reason in the log, or "" if a must keep its unused key.
func (o *longOutage) end(emptied string) {
	o.readAfterReturn()
	has := func(key string) bool {
		_, found := o.servers[nodeA].Get(o.database, key)
		return found
	}
	o.require("a has lost the used keys", !slices.ContainsFunc(o.used, has))
	o.require(fmt.Sprintf("commands wait for few deletions, not for %d", o.deletedLate), o.deletedLate <= 10)
	o.require("a is only emptied for a reason", has(o.key+"cold") == (emptied == ""))
	o.require("the log says: "+emptied, strings.Contains(o.log.String(), emptied))
}

const waitsTooLong = "commands would have waited too long"

// longOutages are played with a sole proxy and in a fleet, or only there.
var longOutages = []struct {
	name      string
	onlyFleet bool
	play      func(*longOutage)
}{
	{name: "the record is long", play: func(o *longOutage) {
		o.readMany(longRecord)
		o.end("")
	}},
	{name: "clients go on during the deletion", play: func(o *longOutage) {
		o.readMany(longRecord / 2)
		o.delayEach(time.Second, o.deletes)
		o.unreachable[nodeA] = false
		o.until("a deletion is on its way", func() bool { return len(o.delayed.conns) > 0 })
		o.readMany(longRecord)
		o.write(o.main)
		o.end("")
	}},
	{name: "clients use many keys at the last moment", play: func(o *longOutage) {
		o.returnUntilCleaned()
		resume := o.main.control.Resume
		if o.shared {
			o.awaitQuery("the record is measured", func(q query) bool { return q.to == nodeB && q.is("HGET", record.Key(nodeA)) && hasNames(q) })
			o.main.control.Pause()
		} else {
			resume = o.lag()
			o.run(50 * time.Millisecond)
		}
		o.readMany(longRecord)
		resume()
		o.end(waitsTooLong)
	}},
	{name: "a deletion fails", play: func(o *longOutage) {
		o.readMany(longRecord / 2)
		allow := o.refuse(o.deletes)
		o.unreachable[nodeA] = false
		o.run(2 * time.Second)
		allow()
		o.end("")
	}},
	{name: "the record does not shrink", play: func(o *longOutage) {
		o.stallReturn()
		o.end(waitsTooLong)
	}},
	{name: "another server fails meanwhile", play: func(o *longOutage) {
		allow := o.stallReturn()
		o.takeAway(nodeD)
		o.require("its reroute does not wait for the return", !o.main.statuses[nodeA].InUse)
		if allow(); o.shared {
			o.end(`is not available on node \"d\"`)
		} else {
			o.end("")
		}
	}},
	{name: "a stranger comes before the deletion", onlyFleet: true, play: func(o *longOutage) {
		o.readMany(longRecord / 2)
		o.replaceByCopyAfter(func(q query) bool { return q.is("HSCAN", record.Key(nodeA)) })
		_, isKept := o.servers[nodeA].Get(o.database, o.key)
		o.require("the stranger keeps its keys", isKept)
	}},
	{name: "a copy is adopted after the record was shortened", onlyFleet: true, play: func(o *longOutage) {
		o.readMany(longRecord / 2)
		o.replaceByCopyAfter(query.removesFromRecord)
		_ = o.order(func(ctx context.Context, to rerouting.Rerouter) error { return to.Adopt(ctx, false) }) // the read decides
		o.run(2 * time.Second)
		o.try(o.main, o.getKey)
	}},
	{name: "the servers are distant", play: func(o *longOutage) {
		const trip = 400 * time.Millisecond
		o.delayEach(trip, func(q query) bool {
			return o.deletes(q) || q.writesMarker() || q.is("CLIENT", "LIST") || q.is("HGET", record.Key(nodeA)) || q.is("HSCAN", record.Key(nodeA))
		})
		o.unreachable[nodeA] = false
		o.until("commands wait", o.isHeld)
		began := o.w.Now()
		o.until("commands go on", func() bool { return !o.isHeld() })
		held := o.w.Now() - began
		o.require(fmt.Sprintf("commands wait for a few round trips, not for %v", held), held < 500*time.Millisecond+mostTrips(o.shared)*trip)
		o.delayed = nil
		o.end("")
	}},
}

// mostTrips returns how many of a return's delayed commands may follow each other while commands wait.
func mostTrips(fleet bool) time.Duration {
	if fleet {
		return 7
	}
	return 3
}

// replaceByCopyAfter begins the return of a. After a certain command, a stranger with its earlier keys takes the address.
func (o *longOutage) replaceByCopyAfter(hits func(query) bool) {
	dump := o.servers[nodeA].Snapshot()
	defer o.refuse(query.writesMarker)() // one with an unknown outcome would end the record
	o.unreachable[nodeA] = false
	o.awaitQuery("the return has come far enough", hits)
	o.restartServer(nodeA, dump)
	o.servers[nodeA].Remove(refuge, state.MarkerKey)
	o.awaitStatus(nodeA, "a stranger", func(s state.Status) bool { return s.Condition.AwaitsAdoption() })
}

// hasNames reports whether a command is for a refuge whose part of the record has names.
func hasNames(q query) bool { return string(q.raw("HLEN", record.Key(nodeA))) != ":1\r\n" }

// stallReturn begins a return whose record stays long until allow is called.
func (o *longOutage) stallReturn() (allow func()) {
	o.readMany(longRecord)
	o.delayEach(time.Second, o.deletes)
	allow = o.addRule(func(q query) []byte {
		if q.removesFromRecord() {
			return []byte("-NOPERM no HDEL\r\n")
		}
		if o.deletes(q) && !o.shared {
			o.main.cores[0].Servers.RecordKey(nodeA, o.database, make([]byte, longRecord*longName))
		}
		return nil
	})
	o.unreachable[nodeA] = false
	o.awaitQuery("old values are deleted", o.deletes)
	return allow
}

var (
	errOldAfterOutage = errors.New("a client has read an old value after a long outage")
	errCostlyReturn   = errors.New("a return has taken another course")
)

// longOutageScene returns the run of one of longOutages, in the second of two databases.
func longOutageScene(name string, fleet bool) func(uint64, io.Writer) error {
	script := cacheScript{fleet: fleet, servers: 5, databases: twoDatabases}
	for _, c := range longOutages {
		if c.name == name {
			script.play = func(s *cacheScene) {
				s.database = 1
				s.write(s.main)
				c.play(beginLongOutage(s))
			}
		}
	}
	return func(seed uint64, trace io.Writer) error {
		switch err := script.run(seed, trace, nil); {
		case errors.As(err, new(*history.Fault)):
			return fmt.Errorf("%w: %w", errOldAfterOutage, err)
		case err != nil:
			return fmt.Errorf("%w: %w", errCostlyReturn, err)
		}
		return nil
	}
}

func TestReturnHoldsCommandsBrieflyWhateverTheRecordHas(t *testing.T) {
	for _, c := range longOutages {
		t.Run(c.name+" in a fleet", func(t *testing.T) { explore(t, tier.Seeds(1, 20), longOutageScene(c.name, true)) })
		if !c.onlyFleet {
			t.Run(c.name, func(t *testing.T) { explore(t, tier.Seeds(1, 20), longOutageScene(c.name, false)) })
		}
	}
}
