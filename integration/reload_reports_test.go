package integration

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// An open dashboard asks for its reports at any time. The race detector finds a report that reads what a reload replaces.
func TestReportsAreAnsweredDuringReloads(t *testing.T) {
	tier.Needs(t, tier.Race)
	server := redistest.Start(t)
	text := func(clients int) string {
		return fmt.Sprintf("listeners: ['127.0.0.1:0']\nadmin: {address: '127.0.0.1:0'}\nlimits: {clients: %d}\nslowlog: {threshold: 0s}\n"+
			"pools: {main: {nodes: [{name: a, address: '%s'}]}}\n", clients, server.Addr())
	}
	r := startReloadable(t, text(100))
	dial(t, r.app.Addresses()[0]).do("GET", "logged")
	eventually(t, "the slow log has the command", func() bool {
		_, body := r.get(t, "/api/slowlog")
		return strings.Contains(body, "logged")
	})

	var reloads atomic.Int64
	var stop atomic.Bool
	var work sync.WaitGroup
	defer work.Wait()
	defer stop.Store(true)
	work.Go(func() {
		for !stop.Load() {
			r.text = text(101 + int(reloads.Add(1)%2))
			if _, err := r.app.Reload(t.Context(), false); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for round := 0; (round < 50 || reloads.Load() < 50) && !t.Failed(); round++ {
		for _, path := range []string{"/api/status", "/api/clients", "/api/events", "/api/locks", "/metrics"} {
			if status, body := r.get(t, path); status != http.StatusOK {
				t.Errorf("%s: %d %s", path, status, body)
			}
		}
		if _, body := r.get(t, "/api/slowlog"); !strings.Contains(body, "logged") {
			t.Errorf("the slow log has lost the command: %s", body)
		}
	}
}
