// Package scaler sets the size of a Kubernetes StatefulSet of Redis servers, so that no server stops before its keys have left.
//
// It keeps no state but a count of confirmations, and decides from what the members of the fleet report. So it does not matter
// how long a move takes, whether it fails, or in which order the members and the scaler learn of a new size.
package scaler

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// MaxServers is the largest list that a fleet can have.
	MaxServers = 255
	// interval is the pause between two rounds.
	interval = time.Second
	// confirmations is the number of successive rounds in which all members must report the wanted list before servers stop. They
	// outlast the 2 s in which the coordinator may still work towards an edit that the files have taken back.
	confirmations = 5
	// roundTimeout bounds the age of the reports behind a decision. A server that joins needs longer to get keys.
	roundTimeout = 3 * time.Second
)

// Scaler keeps a StatefulSet at the wanted size, or larger while the pool uses more of its Pods. Set all exported fields before Run.
type Scaler struct {
	// Pool has a node for each Pod, with the Pod's name. "" stands for the members' only pool.
	Pool string
	// Servers is the wanted number of Pods.
	Servers int
	// Members has the admin.probe_address of every member.
	Members []string
	Set     *StatefulSet
	Log     *slog.Logger

	confirmed int
	status    atomic.Pointer[string] // what the latest round waited for; "" if nothing
}

// Run scales until ctx ends. It logs errors, and tries again.
func (s *Scaler) Run(ctx context.Context) {
	for {
		s.round(ctx)
		select {
		case <-ctx.Done():
			return
		case <-time.After(interval):
		}
	}
}

// Ready returns nil if the StatefulSet and the pool have exactly the wanted servers, and all are up. Otherwise, the error says what
// is missing. Any goroutine may call it.
func (s *Scaler) Ready() error {
	switch status := s.status.Load(); {
	case status == nil:
		return errors.New("starting")
	case *status != "":
		return errors.New(*status)
	}
	return nil
}

func (s *Scaler) round(ctx context.Context) {
	limited, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	status := ""
	if err := s.scale(limited); err != nil {
		status = err.Error()
	}
	switch before := s.status.Swap(&status); {
	case ctx.Err() != nil, before != nil && *before == status:
	case status == "":
		s.Log.Info("the pool has the wanted servers", "servers", s.Servers)
	default:
		s.Log.Info("waiting", "reason", status)
	}
}

// scale changes the size if that is necessary and safe. Its result is that of Ready.
func (s *Scaler) scale(ctx context.Context) error {
	confirmed := s.confirmed
	s.confirmed = 0
	size, err := s.Set.read(ctx)
	if err != nil {
		return err
	}
	needed := s.Servers
	var unsettled, down error
	for _, r := range ask(ctx, s.Members, s.Pool) {
		if err := s.check(r); err != nil && unsettled == nil {
			unsettled = fmt.Errorf("member %s: %w", r.member, err)
		}
		for node, up := range r.up {
			if needed = max(needed, s.ordinal(node)+1); !up && down == nil {
				down = fmt.Errorf("member %s: a server is down: run ringmain servers %s there", r.member, r.pool)
			}
		}
	}
	if unsettled == nil {
		s.confirmed = min(confirmed+1, confirmations)
	}
	if present := size.Spec.Replicas; present < needed || present > needed && s.confirmed == confirmations {
		if err := s.Set.resize(ctx, size, needed); err != nil {
			return err
		}
		s.Log.Info("the StatefulSet has a new size", "name", s.Set.Name, "before", present, "after", needed)
	} else if present > needed && unsettled == nil {
		return errors.New("the keys have moved, and the members are confirming it")
	}
	if unsettled != nil {
		return unsettled
	}
	return down
}

// check returns nil if a member uses exactly the wanted servers, and has no reason to change that.
func (s *Scaler) check(r report) error {
	switch {
	case r.err != nil:
		return r.err
	case !r.serves:
		return fmt.Errorf("does not serve pool %s yet: see its log", r.pool)
	case r.moves:
		return fmt.Errorf("keys are moving: run ringmain move %s there to see how far", r.pool)
	case r.differs:
		return fmt.Errorf("its nodes are not in use yet: run ringmain servers %s there to see why", r.pool)
	}
	wanted := 0
	for node := range r.up {
		if i := s.ordinal(node); i >= 0 && i < s.Servers {
			wanted++
		}
	}
	if wanted != s.Servers || len(r.up) != wanted {
		return fmt.Errorf("uses %d servers instead of %s-0 to %[2]s-%d: it may not have its new file yet", len(r.up), s.Set.Name, s.Servers-1)
	}
	return nil
}

// ordinal returns the number of the Pod with a node's name, or -1.
func (s *Scaler) ordinal(node string) int {
	i, _ := strconv.Atoi(node[strings.LastIndex(node, "-")+1:])
	if i >= MaxServers || node != s.Set.Name+"-"+strconv.Itoa(i) {
		return -1
	}
	return i
}
