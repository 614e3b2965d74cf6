package cli

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/api"
)

func (f *fakeOperator) Rebuild(_ context.Context, pool, node, address string, preview bool) (api.Rebuilt, error) {
	f.requests = append(f.requests, fmt.Sprintf("rebuild %s %s %s %v", pool, node, address, preview))
	return api.Rebuilt{Done: !preview, Replica: address, Primary: "h:1", Keys: new(int64(7)), Copies: 2, CopiesMeanwhile: 1, MinCopies: 2}, f.err
}

func TestRebuildReachesTheRunningProgram(t *testing.T) {
	for line, want := range map[string][2]string{
		"rebuild a h:2":            {"rebuild main a h:2 true", "would lose its 7 keys"},
		"rebuild rest b h:2":       {"rebuild rest b h:2 true", "only one copy instead of 2, and refuses writes"},
		"rebuild main a h:2 --yes": {"rebuild main a h:2 false", "is getting a copy of h:1"},
	} {
		t.Run(line, func(t *testing.T) {
			f := &fakeOperator{}
			startAPI(t, f, token, token)
			code, stdout, stderr := callHere(t, strings.Fields(line)...)
			if code != ExitOK || !strings.Contains(stdout, want[1]) || strings.Join(f.requests, ",") != want[0] {
				t.Errorf("exit code %d, %q, %q, requests %q", code, stdout, stderr, f.requests)
			}
		})
	}
}

func TestIncompleteRebuildSendsNothing(t *testing.T) {
	f := &fakeOperator{}
	startAPI(t, f, token, token)
	for _, line := range []string{"rebuild", "rebuild a --yes", "rebuild main a h:2 h:3"} {
		if code, _, stderr := callHere(t, strings.Fields(line)...); code != ExitUsage {
			t.Errorf("%s: exit code %d, %q", line, code, stderr)
		}
	}
	if len(f.requests) > 0 {
		t.Errorf("requests: %q", f.requests)
	}
}
