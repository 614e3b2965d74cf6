package kube

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/api"
)

func TestScalerTellsTheMachinesOfPodsThatStay(t *testing.T) {
	var asked atomic.Int64
	w := newWorld(t, 1, "")
	w.Name = "shop-redis"
	w.withCopies(t, 1, func(out http.ResponseWriter, r *http.Request) {
		asked.Add(1)
		if got := r.URL.Query().Get("labelSelector"); got != "kubernetes.io/service-name in (shop-redis,shop-members,shop-quorum)" {
			t.Errorf("it asks for %s", got)
		}
		fmt.Fprint(out, `{"items": [{"endpoints": [{"hostname": "shop-0", "nodeName": "x"}, {"hostname": "shop-1"},
			{"hostname": "shop-2", "nodeName": "x", "conditions": {"terminating": true}}]}, {"endpoints": [{"hostname": "shop-redis-0", "nodeName": "y"}]}]}`)
	})
	began := time.Now()
	for range 10 {
		reply := httptest.NewRecorder()
		if w.ServeMachines(reply, httptest.NewRequest(http.MethodGet, api.MachinesPath, nil)); reply.Body.String() != `{"shop-0":"x","shop-redis-0":"y"}`+"\n" {
			t.Fatalf("the machines are %s", reply.Body)
		}
	}
	if asked.Load() > 1+int64(time.Since(began)/machinesAge) {
		t.Errorf("the API server has got %d requests", asked.Load())
	}
}
