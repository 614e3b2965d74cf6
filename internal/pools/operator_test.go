package pools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/pipeline"
	"ringmain/internal/state"
	"ringmain/internal/topology/rerouting"
)

// fakeControls records its calls, and returns an error.
type fakeControls struct {
	rerouting.Rerouter // nil: the test calls none of its methods, except those that fakeControls has itself
	calls              []string
}

var errFake = errors.New("fake")

func (f *fakeControls) note(format string, args ...any) error {
	f.calls = append(f.calls, fmt.Sprintf(format, args...))
	return errFake
}

func (f *fakeControls) Drain(_ context.Context, server int) error { return f.note("drain %d", server) }
func (f *fakeControls) Undrain(_ context.Context, server int) error {
	return f.note("undrain %d", server)
}
func (f *fakeControls) Adopt(_ context.Context, empty bool) error { return f.note("adopt %v", empty) }

func (f *fakeControls) ChangeList(_ context.Context, change state.ListChange) error {
	return f.note("%s %s", change.Action, change.Name)
}

func changed(o *operator, pool string, c api.ServerChange) error {
	_, err := o.ChangeServers(context.Background(), pool, c, false)
	return err
}

func (f *fakeControls) Slot(node string) int { return strings.Index("ab", node) }

func TestOperatorRequestsReachThePool(t *testing.T) {
	cfg, err := config.Parse("test", []byte(`
topology: {sole_proxy: true}
pools:
  cache: {on_node_down: reroute, nodes: [{name: a, address: 'h:1'}, {name: b, address: 'h:2'}]}
  data: {nodes: [{name: a, address: 'h:3'}]}
  later: {on_node_down: reroute, nodes: [{name: a, address: 'h:4'}, {name: b, address: 'h:5'}]}
routes: [{pool: cache}, {prefix: d, pool: data}, {prefix: l, pool: later}]
`))
	if err != nil {
		t.Fatal(err)
	}
	f := &fakeControls{}
	all := &Pools{}
	s := &version{Table: &pipeline.Table{Config: cfg}, pools: map[string]*pool{}}
	for name, p := range cfg.Pools {
		s.pools[name] = &pool{}
		s.pools[name].access.Store(&direct.Access{Config: p})
	}
	s.pools["cache"].rerouter = f
	all.current.Store(s)
	o := &operator{pools: all}
	for i, c := range []struct {
		err  error
		want string
	}{
		{o.Drain(t.Context(), "cache", "b"), "fake"},
		{o.Undrain(t.Context(), "cache", "a"), "fake"},
		{o.Adopt(t.Context(), "cache", true), "fake"},
		{changed(o, "cache", api.ServerChange{Action: "weight", Name: "a", Weight: 2}), "fake"},
		{changed(o, "cache", api.ServerChange{Action: "weight", Name: "a"}), "a weight of at least 1"},
		{changed(o, "cache", api.ServerChange{Action: "add", Name: "c"}), "an address is required"},
		{changed(o, "cache", api.ServerChange{Action: "add", Name: "c", Address: "nowhere"}), "address"},
		{changed(o, "data", api.ServerChange{Action: "remove", Name: "a"}), `the servers of pool "data" are in the configuration`},
		{o.Drain(t.Context(), "cache", "c"), `pool "cache" has no node "c"`},
		{o.Drain(t.Context(), "data", "a"), `pool "data" does not reroute`},
		{o.Adopt(t.Context(), "data", false), `pool "data" does not reroute`},
		{o.Undrain(t.Context(), "later", "a"), `pool "later" is not ready yet`},
		{o.Adopt(t.Context(), "nosuch", false), `there is no pool "nosuch"`},
	} {
		if c.err == nil || !strings.HasPrefix(c.err.Error(), c.want) {
			t.Errorf("%d: got %v, want %s", i, c.err, c.want)
		}
	}
	if want := []string{"drain 1", "undrain 0", "adopt true", "weight a"}; !slices.Equal(f.calls, want) {
		t.Errorf("the calls are %q", f.calls)
	}
	cfg.URLs = []string{"h:3"}
	if err := changed(o, "data", api.ServerChange{Action: "remove", Name: "a"}); err == nil || !strings.Contains(err.Error(), "start a member") {
		t.Errorf("without a file, got %v", err)
	}
}
