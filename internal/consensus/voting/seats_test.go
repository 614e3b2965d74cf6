package voting

import (
	"strconv"
	"testing"
)

func TestTurnsOnlyGrowIfAMajorityKeepsItsAddresses(t *testing.T) {
	one := seats{}.after("abc", "abd", 3, []int{2})
	back := one.after("abd", "abc", 3, []int{2})
	renamed := back.after("abc", "xyz", 3, []int{0, 1, 2})
	for want, got := range map[string]seats{"abd 1 0,0,1 abc": one, "abc 2 0,0,2 abc abd": back, "xyz 3 0,0,2": renamed} {
		if got.String() != want || parseSeats(want, got.nodes).String() != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if parseSeats(one.String(), "abe").exist() {
		t.Error("seats count for a list to which an earlier release has changed")
	}
	for i := range 2 * maxFormerLists {
		one = one.after(one.nodes, strconv.Itoa(i), 3, []int{0})
	}
	if !parseSeats(one.String(), one.nodes).exist() {
		t.Errorf("after many changes, %q is invalid", one)
	}
}

func FuzzSeatsAreBoundedAndReadAgain(f *testing.F) {
	for _, text := range []string{"abc 2 0,0,2 abc abd", "abc 1 1", "abc 1 -1,x", "abc 1 1,1,1,1,1,1", ""} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s := parseSeats(text, "abc")
		if len(s.turns) > 5 || len(s.former) > maxFormerLists || parseSeats(s.String(), "abc").String() != s.String() {
			t.Errorf("%q gives %+v", text, s)
		}
	})
}
