package topology

import (
	"errors"
	"fmt"
	"strconv"

	"ringmain/internal/replication/replset"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
)

// If Sentinel fails over for a node, its address stays the same, and leads to another process. To the Controller, that is a restart with
// older data, which the marker dates. This file makes sure that such a failover takes back neither a switch, nor keys whose other
// copies are deleted.

// Sentinels tells about the servers that Sentinel fails over for.
type Sentinels interface {
	// Watches reports whether an address leads to the primary that sentinels name.
	Watches(address string) bool
	// Heirs returns how many replicas could replace this primary. ok is false if most sentinels do not confirm it. It does not block.
	Heirs(address string) (n int, ok bool)
}

func (c *Controller) hasSentinels(i int) bool {
	m := c.set.Moves
	return m != nil && m.Sentinels != nil && m.Sentinels.Watches(c.servers[i].Address)
}

// stepSecuring is Securing.Step for a server in the list. A replica that has lost its link is in no INFO, but Sentinel could promote it.
func (c *Controller) stepSecuring(i int, securing *Securing) (waits state.Condition, err error) {
	waits, err = securing.Step(c.world.Now(), func(args ...string) (string, error) { return c.callWords(i, args...) })
	if !waits.IsZero() || err != nil {
		return waits, err
	}
	if c.needsRewrite(c.servers[i].Address) {
		return state.Condition{Code: state.AOFUnwritable}, nil
	}
	if !c.hasSentinels(i) {
		return c.awaitWholeCopy(i, securing), nil
	}
	address := c.servers[i].Address
	heirs, confirmed := c.set.Moves.Sentinels.Heirs(address)
	switch {
	case !confirmed:
		return state.Condition{Code: state.AwaitsSentinels}, nil
	case securing.countSecured() < heirs:
		return state.Condition{Code: state.AwaitsPromotable}, nil
	case c.askProcess(address).RunID != securing.RunID: // the Controller's connection may still lead to the former primary
		return state.Condition{Code: state.AwaitsFailover}, nil
	}
	return state.Condition{}, nil
}

// countSecured returns how many replicas have the keys.
func (s *Securing) countSecured() (n int) {
	for _, hasKeys := range s.replicas {
		if hasKeys {
			n++
		}
	}
	return n
}

// awaitHeirs is awaitReplicas for a server that Sentinel fails over for, and its connected replicas.
func (c *Controller) awaitHeirs(i int) error {
	if !c.hasSentinels(i) {
		return nil
	}
	info, err := c.callString(i, homeDatabase, "INFO", "replication")
	if err != nil {
		return err
	}
	var online int64
	for _, r := range serverinfo.Info(info).Replicas() {
		if r.Online && !r.IsTool() {
			online++
		}
	}
	if online == 0 {
		return nil
	}
	reached, err := c.callInteger(i, homeDatabase, "WAIT", fmt.Sprint(online), strconv.FormatInt(replset.CatchUpTime.Milliseconds(), 10))
	if err == nil && reached < online {
		return errors.New("a replica has not caught up")
	}
	return err
}
