package router

import (
	"fmt"
	"testing"
)

// changed returns a snapshot with the pools main and x, to which the keys with the prefix x: belong.
func changed(t *testing.T) *Snapshot {
	t.Helper()
	s, err := New(1, []Pool{{Name: "main", Servers: servers("m", 2)}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	const first = 5 // 2, 3 and 4 are the numbers of replicas
	a, err := s.Prepare(Pool{Name: "x", Database: 3, Slots: 4, Servers: servers("x", 2)}, first)
	if err != nil {
		t.Fatal(err)
	}
	if s, err = s.WithPool(a).WithRoutes([]Route{{Pool: "main"}, {Prefix: "x:", Pool: "x"}}); err != nil {
		t.Fatal(err)
	}
	return s
}

func servers(name string, n int) (list []Server) {
	for i := range n {
		list = append(list, Server{Name: fmt.Sprint(name, i), Weight: 1})
	}
	return list
}

func TestAddedPoolPlacesItsKeysLikeOneFromTheStart(t *testing.T) {
	s := changed(t)
	want, err := New(1, []Pool{{Name: "main", Servers: servers("m", 2)}, {Name: "x", Database: 3, Servers: servers("x", 2)}},
		[]Route{{Pool: "main"}, {Prefix: "x:", Pool: "x"}})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 1000 {
		for _, prefix := range []string{"", "x:"} {
			key := fmt.Append(nil, prefix, i)
			got, wanted := s.Pick(ByRoutes, key), want.Pick(ByRoutes, key)
			if s.Servers[got.Server].Name != want.Servers[wanted.Server].Name || got.Database != wanted.Database {
				t.Fatalf("%s is at %v, want %v", key, got, wanted)
			}
			if s.Home(ByRoutes, key) != got || !s.MayHaveKeys(ByRoutes, got.Server) || s.DatabaseOf(got.Server) != got.Database {
				t.Fatalf("%s: the methods of the snapshot disagree", key)
			}
		}
	}
	for _, replica := range []int32{2, 3, 4} {
		if s.Has(replica) || s.MayHaveKeys(ByRoutes, replica) {
			t.Errorf("number %d belongs to a replica, but has keys", replica)
		}
	}
}

func TestNothingLeadsToARemovedPool(t *testing.T) {
	s := changed(t)
	scope, _ := s.ScopeOf("x")
	s, err := s.WithRoutes([]Route{{Pool: "main"}})
	if err != nil {
		t.Fatal(err)
	}
	s = s.WithoutPool(scope)
	if _, known := s.ScopeOf("x"); known || s.Has(5) || s.MayHaveKeys(ByRoutes, 5) {
		t.Error("the pool is still there")
	}
	if _, err := s.WithRoutes([]Route{{Pool: "main"}, {Prefix: "x:", Pool: "x"}}); err == nil {
		t.Error("a route leads to the removed pool")
	}
	a, err := s.Prepare(Pool{Name: "x", Servers: servers("y", 1)}, len(s.Servers))
	if err != nil {
		t.Fatal(err)
	}
	if s, err = s.WithPool(a).WithRoutes([]Route{{Pool: "main"}, {Prefix: "x:", Pool: "x"}}); err != nil {
		t.Fatal(err)
	}
	if got := s.Servers[s.Pick(ByRoutes, []byte("x:1")).Server].Name; got != "y0" || a.Scope() == scope {
		t.Errorf("x:1 is on %q after the pool was added again", got)
	}
}

func TestReplacedPoolKeepsItsScope(t *testing.T) {
	s := changed(t)
	scope, _ := s.ScopeOf("x")
	a, err := s.Prepare(Pool{Name: "x", Servers: servers("x", 3)}, len(s.Servers))
	if err != nil {
		t.Fatal(err)
	}
	s = s.WithPool(a)
	if now, _ := s.ScopeOf("x"); now != scope {
		t.Errorf("the scope was %d, and is %d", scope, now)
	}
	if p := s.Pick(ByRoutes, []byte("x:1")); p.Server < 9 || p.Database != 0 || s.Has(5) {
		t.Errorf("x:1 is at %v", p)
	}
}

func TestPoolGetsTheNumbersOfARemovedPool(t *testing.T) {
	s := changed(t)
	scope, _ := s.ScopeOf("x")
	s, err := s.WithRoutes([]Route{{Pool: "main"}})
	if err != nil {
		t.Fatal(err)
	}
	s = s.WithoutPool(scope)
	a, err := s.Prepare(Pool{Name: "y", Database: 7, Servers: servers("y", 2)}, 5)
	if err != nil {
		t.Fatal(err)
	}
	next := s.WithPool(a)
	if len(next.Servers) != len(s.Servers) || next.Servers[6].Name != "y1" || s.Has(6) {
		t.Errorf("the servers were %v, and are %v", s.Servers, next.Servers)
	}
	if next.DatabaseOf(6) != 7 || next.MayHaveKeys(scope, 6) {
		t.Error("the number still belongs to the removed pool")
	}
}
