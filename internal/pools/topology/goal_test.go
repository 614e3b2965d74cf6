package topology

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// parseList parses servers such as "a@1 b@2*3": a name, an address, and optionally a weight.
func parseList(text string) (list []Listed) {
	for _, word := range strings.Fields(text) {
		s := Listed{Name: word[:1], Address: word[2:3], Weight: 1}
		if len(word) > 3 {
			s.Weight = int(word[4] - '0')
		}
		list = append(list, s)
	}
	return list
}

func TestStepsAddServersBeforeTheyRemoveOthers(t *testing.T) {
	for to, want := range map[string]string{
		"c@3 b@2 a@1":       "[]",
		"a@1*2 b@5*3 d@4*2": "[move b 5 weight a 2 weight b 3 add d 4 --weight 2 remove c]",
		"a@1 b@2 d@3":       "[remove c add d 3]",
		"a@2 b@4 c@3":       "[move b 4 move a 2]",
		"a@2 b@1 c@3":       "[remove a move b 1 add a 2]",
	} {
		if got := fmt.Sprint(Steps(parseList("a@1 b@2 c@3"), parseList(to))); got != want {
			t.Errorf("to %s: %s, want %s", to, got, want)
		}
	}
	step, _ := nextStep(parseList("a@1 b@2 c@3 d@4 e@5"), parseList("a@1 b@2 c@3"), func(slot int) bool { return slot == 4 })
	if step.String() != "remove e" {
		t.Errorf("%v comes before the removal of the server that is out", step)
	}
}

// randomList returns three or four of five servers, under random names.
func randomList(r *rand.Rand) (list []Listed) {
	names := r.Perm(5)
	for i, server := range r.Perm(5)[:3+r.IntN(2)] {
		if r.IntN(3) > 0 && !slices.ContainsFunc(list, func(s Listed) bool { return s.Name == fleetName(server) }) {
			k := slices.Index(names, server)
			names[i], names[k] = names[k], names[i]
		}
		list = append(list, Listed{Name: fleetName(names[i]), Address: fleetName(server), Weight: 1 + r.IntN(4)/3})
	}
	return list
}

func TestStepsReachAnyListAndSurviveALostRecord(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 5))
	for range 2000 {
		list, to := randomList(r), randomList(r)
		for _, step := range Steps(list, to) {
			next, _, _, err := step.Apply(list)
			if g := (Goal{From: list, To: to}); err != nil || !g.leadsThrough(next) || len(withKeys(next)) < 2 {
				t.Fatalf("%v on the way from %v to %v: %v", step, list, to, err)
			}
			list = next
		}
		if Fingerprint(Layout{Servers: list}) != Fingerprint(Layout{Servers: to}) {
			t.Fatalf("the steps to %v end with %v", to, list)
		}
	}
}

func TestGoalIsGivenUpOnlyIfItWouldUndoAnOperatorsChange(t *testing.T) {
	g := Goal{From: parseList("a@1 b@2 c@3 d@4"), To: parseList("a@1 b@2 d@4 e@5")}
	for list, overruled := range map[string]bool{
		"a@1 b@2 d@4":         false,
		"a@1 b@2 c@3":         true,
		"a@1*2 b@2 c@3 d@4":   true,
		"a@1 b@2 c@3 d@4 e@6": true,
		"a@1 b@2 c@3 d@4 f@6": true,
	} {
		if _, err := New(Settings{Servers: parseList(list), Owner: Layout.Owner}, nil).approach(g); errors.Is(err, ErrOverruled) != overruled {
			t.Errorf("%s: %v", list, err)
		}
	}
}

func TestGoalWaitsWhileOneOfItsServersWaitsForAdopt(t *testing.T) {
	c := New(Settings{Servers: parseList("a@1 b@5 c@3"), Owner: Layout.Owner}, nil)
	c.servers[1].unknownData, c.servers[1].reason = true, "has a copy. Run: ringmain adopt main"
	for to, waits := range map[string]bool{"a@1 b@5 c@3": true, "a@1 b@5 c@3 d@4": true, "a@1 b@2 c@3": false} {
		rest, _ := c.approach(Goal{From: c.list(), To: parseList(to)})
		if rest == nil || strings.Contains(rest.Trouble, "ringmain adopt main") != waits {
			t.Errorf("to %s: %+v", to, rest)
		}
	}
}
