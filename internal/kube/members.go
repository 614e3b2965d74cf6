package kube

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"ringmain/internal/api"
)

const (
	// maxMetrics is the size of the largest response of a member, in bytes.
	maxMetrics = 8 << 20
	// memberTimeout leaves a round time to add servers although a member hangs.
	memberTimeout = roundTimeout - time.Second
)

// report is what a member says about a pool. It comes from the metrics, which other Pods can read without a token.
type report struct {
	member string
	pool   string
	err    error
	up     map[string]bool // by node; includes servers that are joining or leaving
	// serves: the member has a current plan. differs: its file has other nodes than the plan.
	serves, differs, moves bool
	// servers has the servers of all nodes with replicas, by address.
	servers map[string]server
}

// server is the part that a server has in its node.
type server struct {
	node string
	// role is primary, or the state of a replica, such as api.ReplicaInSync.
	role string
	// unsaved is set while it has yet to write its full copy to disk.
	unsaved bool
}

const primary = "primary"

// hasCopy reports whether the server has every acknowledged write.
func (s server) hasCopy() bool { return s.role == primary || s.role == api.ReplicaInSync }

// memberClient uses no HTTP proxy. It keeps its connections, because each new one costs six DNS queries. A request that fails closes its
// connection, so the next one finds a Pod's new address.
var memberClient = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 1}, Timeout: memberTimeout}

// ask returns a report for each member.
func ask(ctx context.Context, members []string, pool string) []report {
	reports := make([]report, len(members))
	var all sync.WaitGroup
	for i, member := range members {
		all.Go(func() {
			reports[i] = askOne(ctx, member, pool)
		})
	}
	all.Wait()
	return reports
}

func askOne(ctx context.Context, member, pool string) report {
	r := report{member: member, up: map[string]bool{}, servers: map[string]server{}}
	r.err = r.read(ctx, pool)
	return r
}

func (r *report) read(ctx context.Context, pool string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+r.member+"/metrics", nil)
	if err != nil {
		return err
	}
	response, err := memberClient.Do(request)
	if err != nil {
		return fmt.Errorf("does not answer (%w): check its Pod", errors.Unwrap(err))
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(http.MaxBytesReader(nil, response.Body, maxMetrics))
	if err != nil {
		return fmt.Errorf("does not finish its answer (%w): check its Pod", err)
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(text))
	if err != nil || response.StatusCode != http.StatusOK {
		return fmt.Errorf("has no valid metrics (status %d): check its admin.probe_address", response.StatusCode)
	}
	if pool == "" {
		if pool, err = onlyPool(families["ringmain_server_up"].GetMetric()); err != nil {
			return err
		}
	}
	r.pool = pool
	// each calls f for the pool's values of a metric.
	each := func(name string, f func(labels map[string]string, value float64)) {
		for _, m := range families[name].GetMetric() {
			labels := map[string]string{}
			for _, l := range m.GetLabel() {
				labels[l.GetName()] = l.GetValue()
			}
			if labels["pool"] == pool {
				f(labels, m.GetGauge().GetValue())
			}
		}
	}
	// gauges returns these values by node.
	gauges := func(name string) map[string]float64 {
		values := map[string]float64{}
		each(name, func(labels map[string]string, value float64) { values[labels["node"]] = value })
		return values
	}
	each("ringmain_replica_state", func(labels map[string]string, value float64) {
		if value > 0 {
			r.servers[labels["address"]] = server{node: labels["node"], role: labels["state"]}
		}
	})
	each("ringmain_node_primary", func(labels map[string]string, _ float64) {
		r.servers[labels["address"]] = server{node: labels["node"], role: primary}
	})
	each("ringmain_node_unsaved", func(labels map[string]string, value float64) {
		s := r.servers[labels["address"]]
		s.unsaved = value > 0
		r.servers[labels["address"]] = s
	})
	for node, up := range gauges("ringmain_server_up") {
		r.up[node] = up > 0
	}
	mayHold := func(name string) bool { // a missing metric confirms nothing
		value, known := gauges(name)[""]
		return !known || value != 0
	}
	r.serves = gauges("ringmain_topology_permit_seconds")[""] > 0
	r.differs, r.moves = mayHold("ringmain_topology_nodes_differ"), mayHold("ringmain_move_active")
	return nil
}

// onlyPool returns the pool of these servers, or an error unless all are in the same one.
func onlyPool(servers []*dto.Metric) (pool string, err error) {
	for _, m := range servers {
		for _, l := range m.GetLabel() {
			if l.GetName() != "pool" {
				continue
			}
			if pool != "" && pool != l.GetValue() {
				return "", errors.New("has several pools: give ringmain scale the argument POOL")
			}
			pool = l.GetValue()
		}
	}
	if pool == "" {
		return "", errors.New("has no servers yet: see its log")
	}
	return pool, nil
}
