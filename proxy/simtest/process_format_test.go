package simtest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/state"
)

// A later release has stored the plan, but died before it has written the notices.
func TestNoMemberTakesOverAPlanInALaterFormat(t *testing.T) {
	r := newPoolRun(1, nil, true, poolMutant{})
	defer func() {
		for _, p := range r.processes {
			p.kill()
		}
	}()
	if !r.await(r.healthy) {
		t.Fatal("the pool does not start")
	}
	r.run(time.Second)
	later := strings.Replace(r.store.texts["plan/main"], fmt.Sprintf(`"format":%d,`, state.Format), fmt.Sprintf(`"format":%d,`, state.Format+1), 1)
	if later == r.store.texts["plan/main"] {
		t.Fatalf("the plan states no format: %s", later)
	}
	for _, p := range r.processes {
		r.restart(p, 10*time.Millisecond)
	}
	r.store.texts["plan/main"] = later
	r.store.revisions["plan/main"]++
	r.run(6 * time.Second)
	if now := r.store.texts["plan/main"]; now != later {
		t.Errorf("the plan is replaced by %s", now)
	}
}
