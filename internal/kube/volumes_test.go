package kube

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestClaimsGrowBeforeThePodsGetMoreMemory(t *testing.T) {
	for name, c := range map[string]struct {
		request, capacity, phase string
		refuses                  bool
		patches                  int
		status                   string
	}{
		"they grow":                  {"2Gi", "2Gi", "Bound", false, 2, "being replaced"},
		"they are large enough":      {"8192Mi", "2Gi", "Bound", false, 0, "being replaced"},
		"they never shrink":          {"1T", "1T", "Bound", false, 0, "being replaced"},
		"the class does not allow":   {"2Gi", "2Gi", "Bound", true, 4, "set allowVolumeExpansion"},
		"the volume has room anyway": {"2Gi", "9G", "Bound", true, 2, "being replaced"},
		"there is no volume yet":     {"2Gi", "", "Pending", false, 0, "no volume yet"},
	} {
		t.Run(name, func(t *testing.T) {
			w, evicted, patches := newWorld(t, 1, withRoles(primary, "in_sync")), make(chan string, 2), make(chan string, 8)
			pods := servePods(map[string]string{"redis-a-0": "old", "redis-b-0": "old"}, evicted)
			w.withCopies(t, 1, func(out http.ResponseWriter, r *http.Request) {
				if !strings.Contains(r.URL.Path, "/persistentvolumeclaims/data-redis-") {
					pods(out, r)
					return
				}
				if r.Method == http.MethodPatch {
					body, _ := io.ReadAll(r.Body)
					if patches <- string(body); c.refuses {
						out.WriteHeader(http.StatusForbidden)
					}
				}
				fmt.Fprintf(out, `{"spec": {"resources": {"requests": {"storage": %q}}}, "status": {"phase": %q, "capacity": {"storage": %q}}}`,
					c.request, c.phase, c.capacity)
			})
			w.VolumeSize, _ = ParseQuantity("8Gi")
			for range 2 {
				expectReason(t, "the status", w.scale(t.Context()), c.status)
			}
			if len(patches) != c.patches || (len(evicted) > 0) != (c.status == "being replaced") {
				t.Errorf("%d patches and %d evictions", len(patches), len(evicted))
			}
			if len(patches) > 0 && <-patches != `{"spec":{"resources":{"requests":{"storage":"8Gi"}}}}` {
				t.Error("the patch is wrong")
			}
		})
	}
}

func FuzzParseQuantity(f *testing.F) {
	for _, text := range []string{"8Gi", "1e9", "1500m", "", "Gi", "-1Gi", "NaN", "Inf", "1GiGi"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if q, err := ParseQuantity(text); err == nil && (!q.holds(text) || q.holds("0") || q.bytes*2 <= q.bytes) {
			t.Errorf("%q has %v bytes", text, q.bytes)
		}
	})
}
