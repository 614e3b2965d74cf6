package kube

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"ringmain/internal/api"
)

// This file tells the members where the release's Pods run. They face clients, and so have no token for the API server.

// machinesAge is how long an answer of the API server holds, so that a flood of requests does not reach it.
const machinesAge = 5 * time.Second

// endpoint is a StatefulSet's Pod behind its Service.
type endpoint struct {
	Hostname, NodeName, Zone string
	Conditions               struct{ Terminating bool }
}

// endpoints returns those of some Services. Unlike the machines' labels, they can be read within the namespace.
func (n *Namespace) endpoints(ctx context.Context, services ...string) (all []endpoint, _ error) {
	var found struct {
		Items []struct{ Endpoints []endpoint }
	}
	path := "endpointslices?labelSelector=" + url.QueryEscape("kubernetes.io/service-name in ("+strings.Join(services, ",")+")")
	if err := n.exchange(ctx, http.MethodGet, discovery, path, nil, &found); err != nil {
		return nil, err
	}
	for _, slice := range found.Items {
		all = append(all, slice.Endpoints...)
	}
	return all, nil
}

// lastMachines keeps a result of readMachines for machinesAge.
type lastMachines struct {
	mu    sync.Mutex
	at    time.Time
	found api.Machines
	err   error
}

// ServeMachines answers a request for api.MachinesPath. Any goroutine may call it, and it has no effect on Ready.
func (s *Scaler) ServeMachines(w http.ResponseWriter, r *http.Request) {
	last := &s.lastMachines
	last.mu.Lock()
	if time.Since(last.at) >= machinesAge {
		last.found, last.err = s.readMachines(context.WithoutCancel(r.Context())) // the result is for later requests, too
		last.at = time.Now()
	}
	found, err := last.found, last.err
	last.mu.Unlock()
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(found) // the member asks again
}

// readMachines relies on the chart's names for the Services.
func (s *Scaler) readMachines(ctx context.Context) (api.Machines, error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	prefix := strings.TrimSuffix(s.Name, "-redis")
	endpoints, err := s.API.endpoints(ctx, s.Name, prefix+"-members", prefix+"-quorum")
	if err != nil {
		return nil, err
	}
	machines := api.Machines{}
	for _, e := range endpoints {
		if e.Hostname != "" && e.NodeName != "" && !e.Conditions.Terminating {
			machines[e.Hostname] = e.NodeName
		}
	}
	return machines, nil
}
