package scaler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file replaces the Pods of nodes with replicas. Kubernetes' own rolling update would not do: it knows nothing of the other
// StatefulSet, ignores the PodDisruptionBudget, and stops a Pod while one with a lower number is not ready.

// updateTimeout leaves time for a request about each Pod of a large pool. The reports may be that old at an eviction, but the
// PodDisruptionBudget and the Attendant judge it again.
const updateTimeout = 30 * time.Second

// pod is what matters of a server's Pod.
type pod struct {
	set       *StatefulSet
	name, uid string
	// outdated is set if it does not have the StatefulSet's present template, and is not stopping yet.
	outdated, ready bool
}

// update evicts at most one outdated Pod. It returns nil if there is none, and all servers are in sync. trouble says why the pool
// should not lose a server now, or is nil.
func (s *Scaler) update(ctx context.Context, reports []report, trouble error) error {
	ctx, cancel := context.WithTimeout(ctx, updateTimeout)
	defer cancel()
	var outdated []pod
	for _, set := range s.Sets {
		pods, err := set.readPods(ctx, s.Servers)
		if err != nil {
			return err
		}
		for _, p := range pods {
			trouble = cmp.Or(trouble, checkCopy(p, reports))
			if p.outdated {
				outdated = append(outdated, p)
			}
		}
	}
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
	if trouble != nil || len(outdated) == 0 {
		return trouble
	}
	// Replicas come first, so each node fails over once, and a newer Redis copies from an older one.
	isReplica := func(p pod) bool { return reports[0].serverIn(p).role != primary }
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
	type object = map[string]any
	eviction := object{
		"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": p.name},
		"deleteOptions": object{"preconditions": object{"uid": p.uid}},
	}
	err := p.set.exchange(ctx, http.MethodPost, p.set.pods+p.name+"/eviction", eviction, &struct{}{})
	if err == nil {
		s.Log.Info("an outdated Pod is evicted", "name", p.name)
	}
	return err
}

// revision has the fields of a StatefulSet that say which Pods are outdated.
type revision struct {
	Metadata struct{ Generation int }
	Status   struct {
		ObservedGeneration int
		UpdateRevision     string
	}
}

// readPods returns the first Pods of the StatefulSet. One that is missing or stopping is neither ready nor outdated.
func (s *StatefulSet) readPods(ctx context.Context, count int) ([]pod, error) {
	var wanted revision
	if err := s.exchange(ctx, http.MethodGet, s.url, nil, &wanted); err != nil {
		return nil, err
	}
	if wanted.Status.ObservedGeneration < wanted.Metadata.Generation {
		return nil, fmt.Errorf("StatefulSet %s has just changed", s.Name)
	}
	pods := make([]pod, count)
	for i := range pods {
		var err error
		if pods[i], err = s.readPod(ctx, s.Name+"-"+strconv.Itoa(i), wanted.Status.UpdateRevision); err != nil {
			return nil, err
		}
	}
	return pods, nil
}

func (s *StatefulSet) readPod(ctx context.Context, name, wantedRevision string) (pod, error) {
	type condition struct{ Type, Status string }
	var found struct {
		Metadata struct {
			UID, DeletionTimestamp string
			Labels                 map[string]string
		}
		Status struct{ Conditions []condition }
	}
	p := pod{set: s, name: name}
	err := s.exchange(ctx, http.MethodGet, s.pods+name, nil, &found)
	if refused, ok := errors.AsType[*refusal](err); ok && refused.status == http.StatusNotFound {
		return p, nil
	}
	if err != nil || found.Metadata.DeletionTimestamp != "" {
		return p, err
	}
	p.uid = found.Metadata.UID
	p.outdated = found.Metadata.Labels["controller-revision-hash"] != wantedRevision
	p.ready = slices.Contains(found.Status.Conditions, condition{"Ready", "True"})
	return p, nil
}
