package kube

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
)

// statefulSet has the requests about a StatefulSet and its Pods.
type statefulSet struct {
	api  *Namespace
	name string
}

func (s statefulSet) path() string { return "statefulsets/" + url.PathEscape(s.name) }

func (s statefulSet) podName(number int) string { return s.name + "-" + strconv.Itoa(number) }

// size has the fields of an autoscaling/v1 Scale that matter here.
type size struct {
	Metadata struct {
		ResourceVersion string `json:"resourceVersion"`
	} `json:"metadata"`
	Spec struct {
		Replicas int `json:"replicas"`
	} `json:"spec"`
}

func (s statefulSet) read(ctx context.Context) (size, error) {
	var present size
	err := s.api.exchange(ctx, http.MethodGet, apps, s.path()+"/scale", nil, &present)
	return present, err
}

// resize fails if the StatefulSet has changed since read returned from.
func (s statefulSet) resize(ctx context.Context, from size, replicas int) error {
	from.Spec.Replicas = replicas
	return s.api.exchange(ctx, http.MethodPatch, apps, s.path()+"/scale", from, &from)
}

// pod is what matters of a server's Pod.
type pod struct {
	name, uid string
	// outdated is set if it does not have the StatefulSet's present template, and is not stopping yet.
	outdated, ready bool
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
func (s statefulSet) readPods(ctx context.Context, count int) ([]pod, error) {
	var wanted revision
	if err := s.api.exchange(ctx, http.MethodGet, apps, s.path(), nil, &wanted); err != nil {
		return nil, err
	}
	if wanted.Status.ObservedGeneration < wanted.Metadata.Generation {
		return nil, fmt.Errorf("StatefulSet %s has just changed", s.name)
	}
	pods := make([]pod, count)
	for i := range pods {
		var err error
		if pods[i], err = s.readPod(ctx, s.podName(i), wanted.Status.UpdateRevision); err != nil {
			return nil, err
		}
	}
	return pods, nil
}

func (s statefulSet) readPod(ctx context.Context, name, wantedRevision string) (pod, error) {
	type condition struct{ Type, Status string }
	var found struct {
		Metadata struct {
			UID, DeletionTimestamp string
			Labels                 map[string]string
		}
		Status struct{ Conditions []condition }
	}
	p := pod{name: name}
	err := s.api.exchange(ctx, http.MethodGet, core, "pods/"+name, nil, &found)
	if isNotFound(err) {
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
