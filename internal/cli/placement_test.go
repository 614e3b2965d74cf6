package cli

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/topology/layout"
	"ringmain/router"
)

func TestConfigurationAndRouterHaveTheSameNames(t *testing.T) {
	if got, want := config.Distributions(), router.Distributions(); !slices.Equal(got, want) {
		t.Errorf("distributions are %q, the router's %q", got, want)
	}
	want := "must be one of " + strings.Join(config.Hashes(), ", ") + "\n"
	if err := router.Check(router.Pool{Hash: "unknown"}); !strings.Contains(fmt.Sprintln(err), want) {
		t.Errorf("hashes are %q, but the router says: %v", config.Hashes(), err)
	}
}

// The configuration and the router accept the same weights, up to the same bounds.
func TestConfigurationAndRouterAcceptTheSameWeights(t *testing.T) {
	for _, test := range []struct {
		distribution string
		weights      []int
		valid        bool
	}{
		{"ring", []int{1, 100}, true}, {"ring", []int{101}, false}, {"ring", []int{0}, false},
		{"ring", slices.Repeat([]int{100}, 31), true}, {"ring", slices.Repeat([]int{100}, 32), false},
		{"ketama", []int{1, 1_000_000}, true}, {"ketama", []int{1_000_001}, false},
		{"modula", []int{1, 1_999_999}, true}, {"modula", []int{1, 2_000_000}, false},
		{"jump", []int{1, 1}, true}, {"jump", []int{1, 2}, false}, {"jump", []int{2, 2}, false},
		{"maglev", []int{1, 100}, true}, {"maglev", []int{101}, false},
		{"maglev", append(slices.Repeat([]int{100}, 65), 53), true}, {"maglev", append(slices.Repeat([]int{100}, 65), 54), false},
	} {
		cfg := config.Default()
		pool := config.DefaultPool()
		pool.Distribution = test.distribution
		for i, w := range test.weights {
			pool.Nodes = append(pool.Nodes, config.Node{Name: fmt.Sprint(i), Address: fmt.Sprintf("h%d:1", i), Weight: w})
		}
		cfg.Pools = map[string]*config.Pool{"main": pool}
		pools, _ := layout.Placement(cfg)
		err := router.Check(pools[0])
		if invalid := cfg.Validate(); (invalid == nil) != test.valid || (err == nil) != test.valid {
			t.Errorf("%s, %d weights, %d and more: the configuration says %v, the router %v",
				test.distribution, len(test.weights), test.weights[0], invalid, err)
		}
	}
}

// randomConfig returns a configuration with pools and routes, which is often invalid.
func randomConfig(rng *rand.Rand) *config.Config {
	pick := func(of []string) string { return of[rng.IntN(len(of))] }
	cfg := config.Default()
	cfg.Pools = map[string]*config.Pool{}
	names := []string{"a", "b", "c"}[:1+rng.IntN(3)]
	for _, name := range names {
		p := config.DefaultPool()
		p.Distribution, p.Hash = pick(config.Distributions()), pick(config.Hashes())
		p.HashTag = pick([]string{"", "{}", "$$"})
		if rng.IntN(8) == 0 {
			p.HashTag = pick([]string{"{", "é", "[]]"}) // invalid
		}
		for i := range 1 + rng.IntN(6) {
			p.Nodes = append(p.Nodes, config.Node{
				Name:    fmt.Sprint(rng.IntN(1 + i*50)), // sometimes that of another node, which is invalid
				Address: fmt.Sprintf("h%d:1", i), Weight: pickWeight(rng),
			})
		}
		cfg.Pools[name] = p
	}
	for range rng.IntN(4) {
		cfg.Routes = append(cfg.Routes, config.Route{Prefix: pick([]string{"", "", "x", "xy", "y:"}), Pool: pick(names)})
	}
	return cfg
}

// Of many random configurations, the router must accept all that are valid. Otherwise, `ringmain check` would accept a
// configuration that does not work.
func TestRouterAcceptsEveryValidConfiguration(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	accepted, refused := 0, 0
	for n := range 2000 {
		cfg := randomConfig(rng)
		if cfg.Validate() != nil {
			refused++
			continue
		}
		accepted++
		pools, routes := layout.Placement(cfg)
		var err error
		for _, p := range pools {
			err = errors.Join(err, router.Check(p))
		}
		if n%50 == 0 { // New takes long
			_, built := router.New(1, pools, routes)
			err = errors.Join(err, built)
		}
		if err != nil {
			t.Fatalf("accepted, but: %v\n%+v", err, pools)
		}
	}
	if accepted < 100 || refused < 100 {
		t.Errorf("%d accepted, %d refused: too few of one kind", accepted, refused)
	}
}

// pickWeight usually returns 1, which all distributions accept.
func pickWeight(rng *rand.Rand) int {
	if rng.IntN(10) > 0 {
		return 1
	}
	return rng.IntN(102)
}
