package topology

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"ringmain/internal/state"
)

// markerText returns the value of a server's MarkerKey, or "". It returns an error if the server is in a later format, so that the
// Controller neither uses nor empties it.
func (c *Controller) markerText(server int) (string, error) {
	text, err := c.callString(server, c.set.Refuge, "GET", state.MarkerKey)
	if err != nil || text == "" || state.IsMarker(text, c.set.Pool) {
		return text, err
	}
	stated, err := c.callString(server, c.set.Refuge, "GET", state.FormatKey)
	if err != nil {
		return "", err
	}
	var s state.Statement
	if json.Unmarshal([]byte(stated), &s) == nil && s.Format > state.Format {
		return "", fmt.Errorf("its data has format %d, and this release only knows format %d: run Ringmain %.40q or later", s.Format, state.Format, s.Release)
	}
	return text, nil
}

// findFormat finds out at a start which format the pool may use. A new durable pool may use the latest. Call it before ensureID. If it
// returns false, the start must try again.
func (u *startup) findFormat(seen []*findings) bool {
	c := u.c
	m := c.newestMarker(seen)
	switch isNew := c.id == "" && (c.set.Fleet == nil || c.set.Fleet.Coordinator.Resumed().ID == ""); {
	case !c.isDurable() || c.set.Copies == nil:
		c.allowed = 0
	case m != nil:
		c.allowed = m.Allowed
	case isNew:
		c.allowed = state.CountingFormat
		if !c.hasReplicas() {
			break
		}
		if err := c.spareEarlierProxies(reachedIn(seen)); err != nil {
			c.set.Log.Info("the pool does not start yet, because its format depends on which proxies are connected", "pool", c.set.Pool, "cause", err)
			return false
		}
	}
	return true
}

// hasReplicas reports whether any node has some.
func (c *Controller) hasReplicas() bool {
	return slices.ContainsFunc(c.servers, func(s server) bool { return s.Replicas != "" })
}

// spareEarlierProxies is called before a pool gets its first replicas. It keeps the pool from a format that a proxy on the servers in some
// slots cannot follow. After an error, nothing is decided, and the pool must not get the replicas yet.
func (c *Controller) spareEarlierProxies(slots []int) error {
	if c.allowed < state.CountingFormat {
		return nil
	}
	hosts, err := c.agreement.earlierProxies(slots, state.CountingFormat)
	if len(hosts) > 0 {
		c.allowed = 0
		c.set.Log.Warn("the pool keeps format 2, because proxies of an earlier release may use it: upgrade them, then run ringmain format",
			"pool", c.set.Pool, "proxies", hosts)
	}
	return err
}

// mayBeginSpread returns an error while proxies are connected that would stop serving the pool in state.SpreadFormat.
func (c *Controller) mayBeginSpread() error {
	hosts, err := c.agreement.earlierProxies(c.inUse(), state.SpreadFormat)
	if len(hosts) > 0 {
		return state.Refused(fmt.Sprintf("proxies of an earlier release are connected from %.300s, and do not know spread: upgrade or stop them",
			strings.Join(hosts, ", ")))
	}
	return err
}

// formatTime limits how long setFormat waits for the nodes.
const formatTime = 20 * time.Second

// setFormat carries out a ListChange with the action SetFormat. If forced is set, proxies of earlier releases do not prevent it.
func (c *Controller) setFormat(format int, forced bool) error {
	if c.mayHaveRosters() {
		return c.setCacheFormat(format, forced)
	}
	if err := c.maySetFormat(format, forced); err != nil {
		return err
	}
	c.allowed = format
	if format < state.CountingFormat {
		c.allowed = 0
		for _, i := range c.inUse() { // an earlier attempt may have left the keys behind
			c.servers[i].countedAt = c.world.Now()
		}
	}
	c.epoch++
	err := c.markOthers(-1, c.epoch)
	if c.serve(); err != nil {
		return err
	}
	for giveUp := c.world.Now().Add(formatTime); !c.hasFormat(); c.pause(poll) {
		if c.isStopping() {
			return state.ErrStopping
		}
		if c.world.Now().After(giveUp) {
			return fmt.Errorf("not all nodes have format %d yet: see ringmain status, then run the command again", format)
		}
	}
	c.set.Log.Info("the pool has another format", "pool", c.set.Pool, "format", format)
	return c.awaitAllReplicas()
}

// maySetFormat returns a Refusal if setFormat cannot begin.
func (c *Controller) maySetFormat(format int, forced bool) error {
	switch {
	case !c.isDurable() || c.set.Copies == nil:
		return state.Refused("only a durable pool, or the cache of a fleet, has a choice of formats")
	case format != state.ReplicasFormat && format != state.CountingFormat:
		return state.Refused(fmt.Sprintf("there is no format %d to choose: use %d or %d", format, state.ReplicasFormat, state.CountingFormat))
	}
	isBehind := func(entry state.Replica) bool { return entry.State != state.ReplicaInSync }
	for i := range c.servers {
		s := &c.servers[i]
		if s.Name != "" && s.state != up {
			return state.Refused(fmt.Sprintf("the format stays while node %q %s", s.Name, c.clause(i)))
		}
		if behind := s.replication.ReplicasThat(isBehind); len(behind) > 0 && format < state.CountingFormat {
			return state.Refused(fmt.Sprintf("the replica at %s is not in sync, so it would keep format %d: bring it back, or remove it",
				behind[0].Address, state.CountingFormat))
		}
	}
	if format < state.CountingFormat || forced {
		return nil
	}
	hosts, err := c.agreement.earlierProxies(c.inUse(), state.CountingFormat)
	if len(hosts) > 0 {
		return state.Refused(fmt.Sprintf("proxies of an earlier release are connected from %.300s, and would stop serving the pool: "+
			"upgrade them, or add --force", strings.Join(hosts, ", ")))
	}
	return err
}

// hasFormat reports whether all nodes use the format that the pool allows.
func (c *Controller) hasFormat() bool {
	if c.allowed >= state.CountingFormat {
		return !slices.ContainsFunc(c.servers, func(s server) bool { return s.replication != nil && s.replication.Counting != state.CountOrders })
	}
	mayHaveCounter := func(s server) bool { return s.replication.Counts() || !s.countedAt.IsZero() }
	return !slices.ContainsFunc(c.servers, mayHaveCounter) && c.agreement.hasLeftCountingFormat()
}

// counterTime is how long proxies may go on raising a counter after a plan has ended that.
const counterTime = 2 * time.Second

// tidyCounter deletes the counter on a server in use whose node no longer counts its writes. Earlier releases take it for a client's key.
func (c *Controller) tidyCounter(i int) {
	s := &c.servers[i]
	isBeginning := s.replication != nil && c.allowed >= state.CountingFormat
	if s.countedAt.IsZero() || s.replication.Counts() || isBeginning || c.world.Now().Sub(s.countedAt) < counterTime {
		return
	}
	if c.deleteCounter(i) == nil { // otherwise, the next inspection tries again
		s.countedAt = time.Time{}
	}
}

func (c *Controller) deleteCounter(i int) error {
	return c.eraser(i, homeDatabase).Own(state.CountingKeys...)
}
