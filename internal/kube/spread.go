package kube

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/kube/even"
	"ringmain/internal/redisconn"
	"ringmain/internal/state"
)

// This file spreads the primaries, which an update or a drain leaves wherever its last step has put them. It only acts after Pods have
// been replaced, so that a primary stays where an operator moves it.

const (
	// yieldTime is how long the members get for a switchover.
	yieldTime = 20 * time.Second
	// spreadAgainAfter is the pause after a failure.
	spreadAgainAfter = time.Minute
)

// spreading is what spread remembers.
type spreading struct {
	// doneFor has the uids of the Pods when their primaries were last even.
	doneFor []string
	// pausedUntil is set after a failure.
	pausedUntil time.Time
}

// spread moves at most one primary, and then returns an error that says so. All Pods must be ready and in sync. An uneven pool works, so
// a failure is only logged.
func (s *Scaler) spread(ctx context.Context, pods []pod, roles *report) error {
	var uids []string
	for _, p := range pods {
		uids = append(uids, p.uid)
	}
	if s.Secret == "" || slices.Equal(uids, s.spreading.doneFor) || time.Now().Before(s.spreading.pausedUntil) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, yieldTime)
	defer cancel()
	from, to, err := s.nextSwitch(ctx, pods, roles)
	if err == nil {
		err = s.withdrawEarlierRequests(ctx, pods)
	}
	if err == nil && from.name == "" {
		s.spreading.doneFor = uids
		return nil
	}
	if err == nil {
		err = s.switchOver(ctx, from, to)
	}
	if err != nil {
		s.Log.Warn("the primaries are not spread evenly yet", "cause", err.Error())
		s.spreading.pausedUntil = time.Now().Add(spreadAgainAfter)
		return nil
	}
	s.Log.Info("a primary has moved, to spread them evenly", "from", from.name, "to", to.name)
	return errors.New("the primaries are being spread")
}

// nextSwitch returns a primary and the replica that should take its role, or zero values if the primaries are even. pods has all Pods of
// the first StatefulSet, then those of the next.
func (s *Scaler) nextSwitch(ctx context.Context, pods []pod, roles *report) (from, to pod, _ error) {
	places, err := s.places(ctx)
	if err != nil {
		return from, to, err
	}
	nodes, byName := make([]even.Node, s.Servers), map[string]pod{}
	for i, p := range pods {
		if places[p.name] == "" {
			return from, to, fmt.Errorf("the Service %s has no endpoint for the Pod %s", s.Name, p.name)
		}
		node := &nodes[i%s.Servers]
		node.Pool, byName[p.name] = roles.pool, p
		node.Options = append(node.Options, even.Option{Address: p.name, Machine: places[p.name], IsPrimary: roles.serverIn(p).role == primary})
	}
	for i, chosen := range even.Primaries(nodes) {
		for _, o := range nodes[i].Options {
			if o.IsPrimary && o.Address != chosen {
				return byName[o.Address], byName[chosen], nil
			}
		}
	}
	return from, to, nil
}

// places returns the zone of each server's Pod, or its machine if all have the same zone.
func (s *Scaler) places(ctx context.Context) (map[string]string, error) {
	endpoints, err := s.API.endpoints(ctx, s.Name)
	if err != nil {
		return nil, err
	}
	zones, machines, distinct := map[string]string{}, map[string]string{}, map[string]bool{}
	for _, e := range endpoints {
		zones[e.Hostname], machines[e.Hostname], distinct[e.Zone] = cmp.Or(e.Zone, e.NodeName), e.NodeName, true
	}
	if len(distinct) > 1 {
		return zones, nil
	}
	return machines, nil
}

// withdrawEarlierRequests ends the yielding that a killed Scaler has left behind.
func (s *Scaler) withdrawEarlierRequests(ctx context.Context, pods []pod) error {
	password, err := s.account().password(ctx)
	if err != nil {
		return err
	}
	for _, p := range pods {
		server := s.Connect(p.name, password)
		if err := errors.Join(stopYielding(ctx, server, usualPriority), server.Close()); err != nil {
			return fmt.Errorf("the server in Pod %s: %w", p.name, err)
		}
	}
	return nil
}

// switchOver lets a primary yield, and waits until the members have moved its role. Both servers stay in sync.
func (s *Scaler) switchOver(ctx context.Context, from, to pod) error {
	password, err := s.account().password(ctx)
	if err != nil {
		return err
	}
	former := s.Connect(from.name, password)
	defer func() { _ = former.Close() }()
	priority, err := priorityOf(ctx, former)
	switch {
	case err != nil:
		return fmt.Errorf("the server in Pod %s: %w", from.name, err)
	case priority == state.StopValue:
		return fmt.Errorf("the server in Pod %s is about to stop", from.name)
	}
	defer func() { _ = stopYielding(context.WithoutCancel(ctx), former, priority) }() // the client has a timeout
	if err := former.ConfigSet(ctx, state.StopSetting, state.YieldValue).Err(); err != nil {
		return fmt.Errorf("the server in Pod %s: %w", from.name, err)
	}
	for pause(ctx, leaveInterval) {
		if slices.ContainsFunc(ask(ctx, s.Members, s.Pool), func(r report) bool { return r.serverIn(to).role == primary }) {
			return nil
		}
	}
	return fmt.Errorf("the server in Pod %s is still the primary after %v: see the members' logs", from.name, yieldTime)
}

func priorityOf(ctx context.Context, server redisconn.Client) (string, error) {
	settings, err := server.ConfigGet(ctx, state.StopSetting).Result()
	return settings[state.StopSetting], err
}

// stopYielding sets the priority of a server that yields. It leaves another value, which may announce a stop.
func stopYielding(ctx context.Context, server redisconn.Client, priority string) error {
	if present, err := priorityOf(ctx, server); err != nil || present != state.YieldValue {
		return err
	}
	return server.ConfigSet(ctx, state.StopSetting, priority).Err()
}
