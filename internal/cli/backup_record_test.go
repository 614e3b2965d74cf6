package cli

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/state"
)

func (f *fakeOperator) RecordBackup(_ context.Context, pool string, event state.BackupEvent) error {
	f.requests = append(f.requests, fmt.Sprint(event.Action, " ", pool))
	return f.err
}

func TestOnlyDurablePoolNeedsNoName(t *testing.T) {
	pools := []api.PoolState{{Name: "cache", Setup: api.SetupCache}, {Name: "main", Setup: api.SetupDurable}}
	for name, want := range map[string]string{"": "main", "cache": "cache"} {
		if got, err := choosePool(pools, name); err != nil || got.Name != want {
			t.Errorf("%q: got %q, %v", name, got.Name, err)
		}
	}
	_, err := choosePool(append(pools, api.PoolState{Name: "jobs", Setup: api.SetupDurable}), "")
	if err == nil || !strings.HasSuffix(err.Error(), "write --pool main or --pool jobs") {
		t.Errorf("got %v", err)
	}
}
