package kube

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// This file replaces the Pods of nodes with replicas. Kubernetes' own rolling update would not do: it knows nothing of the other
// StatefulSet, ignores the PodDisruptionBudget, and stops a Pod while one with a lower number is not ready.

// updateTimeout leaves time for a request about each Pod of a large pool. The reports may be that old at an eviction, but the
// PodDisruptionBudget and the Attendant judge it again.
const updateTimeout = 30 * time.Second

// update evicts at most one outdated Pod, or else moves at most one primary. It returns nil if there is nothing to do, and all servers
// are in sync. trouble says why the pool should not lose a server now, or is nil.
func (s *Scaler) update(ctx context.Context, reports []report, trouble error) error {
	limited, cancel := context.WithTimeout(ctx, updateTimeout)
	defer cancel()
	var all []pod
	for _, set := range s.sets() {
		pods, err := set.readPods(limited, s.Servers)
		if err != nil {
			return err
		}
		all = append(all, pods...)
	}
	// The new Pods may have more memory than their volumes can hold.
	trouble = cmp.Or(s.enlargeVolumes(limited, all), trouble)
	for _, p := range all {
		trouble = cmp.Or(trouble, checkCopy(p, reports))
	}
	outdated := slices.DeleteFunc(slices.Clone(all), func(p pod) bool { return !p.outdated })
	if trouble == nil && len(outdated) == 0 {
		return s.spread(ctx, all, &reports[0])
	}
	return s.replace(limited, outdated, &reports[0], trouble)
}

// replace evicts at most one of the outdated Pods, and says what the update waits for.
func (s *Scaler) replace(ctx context.Context, outdated []pod, roles *report, trouble error) error {
	// A Pod that is not ready may need the update, and does not wait for the others. The PodDisruptionBudget says whether it may stop.
	for _, p := range outdated {
		if !p.ready {
			err := s.evict(ctx, p)
			if err == nil {
				return fmt.Errorf("the Pod %s is being replaced", p.name)
			}
			trouble = fmt.Errorf("the outdated Pod %s is not ready, and must stay (%w). If it has no data that the pool needs, delete it", p.name, err)
		}
	}
	if trouble != nil {
		return trouble
	}
	// Replicas come first, so each node fails over once, and a newer Redis copies from an older one.
	isReplica := func(p pod) bool { return roles.serverIn(p).role != primary }
	next := outdated[max(0, slices.IndexFunc(outdated, isReplica))]
	return cmp.Or(s.evict(ctx, next), fmt.Errorf("the Pod %s is being replaced", next.name))
}

// checkCopy returns nil if a Pod is ready, and all members say that its server has every acknowledged write.
func checkCopy(p pod, reports []report) error {
	for _, r := range reports {
		if !r.serverIn(p).hasCopy() {
			return fmt.Errorf("member %s: the server in Pod %s is not in sync: run ringmain servers %s there to see why", r.member, p.name, r.pool)
		}
	}
	if !p.ready {
		return fmt.Errorf("the Pod %s is not ready", p.name)
	}
	return nil
}

// serverIn returns the server whose host name is that of a Pod, or the zero value.
func (r *report) serverIn(p pod) server {
	for address, s := range r.servers {
		if strings.HasPrefix(address, p.name+".") {
			return s
		}
	}
	return server{}
}

// evict stops a Pod, unless it has been replaced meanwhile. Unlike a deletion, this takes turns with the drain of a machine.
func (s *Scaler) evict(ctx context.Context, p pod) error {
	eviction := object{
		"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": p.name},
		"deleteOptions": object{"preconditions": object{"uid": p.uid}},
	}
	err := s.API.exchange(ctx, http.MethodPost, core, "pods/"+p.name+"/eviction", eviction, &struct{}{})
	if err == nil {
		s.Log.Info("an outdated Pod is evicted", "name", p.name)
	}
	return err
}
