package layout

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestReturningServerGetsItsSlotAgain(t *testing.T) {
	now, s := time.Unix(1_000_000, 0), make(slots, 4)
	for _, step := range []struct {
		names string
		want  []int
	}{
		{"a b", []int{0, 1}},
		{"a b", []int{0, 1}},
		{"b c", []int{1, 2}}, // c does not get the slot of a yet
		{"a c", []int{0, 2}}, // a gets its own slot again
		{"a d", []int{0, 3}},
		{"a d e", []int{0, 3, 1}}, // all slots were used, and that of b has been free for the longest time
		{"f", []int{2}},
		{"w x y z", []int{0, 1, 3, 2}}, // the slot of f becomes free, and is needed at once
	} {
		now = now.Add(time.Second)
		if got := s.assign(wanted(strings.Fields(step.names)...).Servers, now); !slices.Equal(got, step.want) {
			t.Fatalf("%s get the slots %v, want %v", step.names, got, step.want)
		}
	}
}

func TestSlotThatWasFreeForLongIsReusedBeforeANewOne(t *testing.T) {
	now, s := time.Unix(1_000_000, 0), make(slots, 9)
	s.assign(wanted("a").Servers, now)
	s.assign(wanted("b").Servers, now)
	if got := s.assign(wanted("b", "c").Servers, now.Add(reuseAfter)); got[1] != 0 {
		t.Errorf("c gets slot %d", got[1])
	}
}

func TestNoTwoServersShareASlot(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	s, now := make(slots, 8), time.Unix(1_000_000, 0)
	before := map[string]int{}
	for range 20_000 {
		now = now.Add(time.Duration(rng.Int64N(int64(reuseAfter))))
		var names []string
		for _, n := range rng.Perm(20)[:1+rng.IntN(8)] {
			names = append(names, fmt.Sprint("s", n))
		}
		slotOf, after := s.assign(wanted(names...).Servers, now), map[string]int{}
		for i, slot := range slotOf {
			if was, stays := before[names[i]]; slices.Index(slotOf, slot) != i || stays && was != slot {
				t.Fatalf("the slots were %v, and %v get %v", before, names, slotOf)
			}
			after[names[i]] = slot
		}
		before = after
	}
}
