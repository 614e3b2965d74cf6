package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/state/advice"
)

// This file lets a member of the Helm chart learn from the scaler where the release's Pods run. No request for the status waits for that.

const (
	// machinesInterval is the pause between two questions, and the time limit of each.
	machinesInterval = 10 * time.Second
	// machinesAge is how long an answer holds. It outlasts a restart of the scaler, and its old address in DNS.
	machinesAge = 2 * time.Minute
	// maxMachines is the size of the largest answer, in bytes.
	maxMachines = 1 << 20
)

// machineWatch keeps the scaler's last answer. Any goroutine may use it.
type machineWatch struct {
	mu       sync.Mutex
	answered time.Time
	found    api.Machines
}

// WatchMachines asks the chart's scaler until ctx ends, and returns nil. It returns at once unless this proxy is a member of the chart.
func (a *Admin) WatchMachines(ctx context.Context) error {
	site := a.opt.Site
	if !site.InChart() || !site.IsMember() {
		return nil
	}
	began, hasLogged := time.Now(), false
	for {
		if a.chartHasScaler() {
			err := a.machines.ask(ctx, site.Scaler())
			isLost := err != nil && time.Since(began) >= machinesAge && a.machines.at(time.Now()) == nil
			if isLost && !hasLogged {
				a.opt.Log.Info("the status cannot tell whether Pods share a machine: let this member reach the scaler", "cause", err.Error())
			}
			hasLogged = isLost
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(machinesInterval):
		}
	}
}

// chartHasScaler is false with existingServers.
func (a *Admin) chartHasScaler() bool {
	return slices.ContainsFunc(a.opt.Operator.Pools(), func(p api.PoolState) bool {
		return slices.ContainsFunc(p.Servers, func(s api.ServerState) bool { return a.opt.Site.ServerPod(s.Address) != "" })
	})
}

// ask gets a new answer from the scaler at an address. After an error, the earlier one stays.
func (w *machineWatch) ask(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, machinesInterval)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+api.MachinesPath, nil)
	if err != nil {
		return err
	}
	response, err := peerClient.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(response.Body, maxMachines))
	var found api.Machines
	if err != nil || response.StatusCode != http.StatusOK || json.Unmarshal(text, &found) != nil {
		return fmt.Errorf("%s answers with status %d: %.300q", address, response.StatusCode, text)
	}
	for pod, machine := range found {
		if !advice.IsObjectName(pod) || !advice.IsObjectName(machine) { // they become parts of commands
			return fmt.Errorf("%s answers with an invalid name: %.80q on %.80q", address, pod, machine)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.answered, w.found = time.Now(), found
	return nil
}

// at returns the answer that holds at a time, or nil. Callers must not change it.
func (w *machineWatch) at(now time.Time) api.Machines {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now.Sub(w.answered) >= machinesAge {
		return nil
	}
	return w.found
}
