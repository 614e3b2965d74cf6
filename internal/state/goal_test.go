package state

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestFailoversDoNotChangeWhatAFileAsksFor(t *testing.T) {
	file := Layout{Servers: []Listed{
		{Name: "x", Address: "a", Weight: 1, Replicas: NewAddresses("c", "b")},
		{Name: "y", Address: "d", Weight: 1},
	}}
	used := Layout{Servers: []Listed{file.Servers[0].WithPrimary("c"), file.Servers[1]}}
	if !used.Reaches(file) || Fingerprint(used) != Fingerprint(file) || len(Steps(used.Servers, file.Servers)) > 0 {
		t.Errorf("%v differs from %v", used.Servers, file.Servers)
	}
	next := []Listed{{Name: "x", Address: "a", Weight: 1, Replicas: "e"}, {Name: "y", Address: "b", Weight: 1, Replicas: "d"}}
	if got, want := Differences(used, Layout{Servers: next}), "replicas x a --replica e, replicas y d --replica b"; got != want {
		t.Errorf("the steps are %q, want %q", got, want)
	}
}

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
	step, _ := NextStep(parseList("a@1 b@2 c@3 d@4 e@5"), parseList("a@1 b@2 c@3"), func(slot int) bool { return slot == 4 })
	if step.String() != "remove e" {
		t.Errorf("%v comes before the removal of the server that is out", step)
	}
}

// randomList returns three or four of five servers, under random names.
func randomList(r *rand.Rand) (list []Listed) {
	names := r.Perm(5)
	for i, server := range r.Perm(5)[:3+r.IntN(2)] {
		if r.IntN(3) > 0 && !slices.ContainsFunc(list, func(s Listed) bool { return s.Name == string(rune('a'+server)) }) {
			k := slices.Index(names, server)
			names[i], names[k] = names[k], names[i]
		}
		list = append(list, Listed{Name: string(rune('a' + names[i])), Address: string(rune('a' + server)), Weight: 1 + r.IntN(4)/3})
	}
	return list
}

func TestStepsReachAnyListAndSurviveALostRecord(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 5))
	for range 2000 {
		list, to := randomList(r), randomList(r)
		for _, step := range Steps(list, to) {
			next, _, _, err := step.Apply(list)
			if g := (Goal{From: list, To: to}); err != nil || !g.LeadsThrough(next) || len(WithKeys(next)) < 2 {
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
		if g.LeadsThrough(parseList(list)) == overruled {
			t.Errorf("%s: overruled is %v", list, !overruled)
		}
	}
}
