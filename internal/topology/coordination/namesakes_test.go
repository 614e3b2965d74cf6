package coordination

import "testing"

func TestOnlyLastingNamesakesGetDistinctNames(t *testing.T) {
	for want, live := range map[string][]string{"vm at h:1": {"a", "b"}, "vm": {"a"}} {
		f := &Files{Members: []MemberFile{{Incarnation: "a", Name: "vm"}, {Incarnation: "b", Name: "vm"}}}
		n := Naming{Usual: "vm", Distinct: "vm at h:1"}
		restarted := n
		n.Review(f, "a", []string{"a", "b"}, 0)
		n.Review(f, "a", []string{"a", "b"}, namesakeTime/2)
		n.Review(f, "a", live, namesakeTime)
		if f.Members[0].Name != want || restarted.NameIn(f) != want {
			t.Errorf("with the live members %v: %+v, and %q after a restart", live, f.Members, restarted.NameIn(f))
		}
	}
}
