package cli

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/move"
)

func (f *fakeOperator) Rehome(_ context.Context, pool string, request api.Rehome) (*move.Strays, error) {
	f.requests = append(f.requests, fmt.Sprintf("rehome %s %v %v", pool, request.From, request.Preview))
	return &move.Strays{}, f.err
}

func TestRehomeSaysWhereStraysGoAndWhichStay(t *testing.T) {
	strays := &move.Strays{
		Sources:    []move.StraySource{{Node: "a", Keys: 10, Copied: 5, Equal: 1, Conflicts: 1, Waiting: 3, Examples: []string{"cart\x1b"}}},
		Homes:      []move.StrayHome{{Node: "b", Keys: 5}, {Node: "c", Keys: 3, Out: true}},
		Unsearched: []string{"c"},
	}
	always := []string{"1 conflict, such as cart?:", "Node c is out, so its strays stay (3 keys)", "was not searched"}
	for done, wanted := range map[bool][]string{
		false: {"5 keys would go home: 5 to b.", "may return", "add --yes"},
		true:  {"Brought 5 keys home: 5 to b.", "clean main --leftovers, which first shows what it would delete"},
	} {
		text := describeRehomed("main", api.Rehomed{Done: done, Strays: strays})
		for _, want := range append(wanted, always...) {
			if !strings.Contains(text, want) {
				t.Errorf("%q is missing in:\n%s", want, text)
			}
		}
	}
}

func TestCleanSaysWhichStraysItSpares(t *testing.T) {
	var b strings.Builder
	err := printStrays(&b, "main", []api.Copies{{Node: "a", Keys: 1, Waiting: 3, Strays: true}}, false)
	for _, want := range []string{"deletes 1 key for good", "Node a keeps 3 strays"} {
		if err != nil || !strings.Contains(b.String(), want) {
			t.Errorf("%q is missing in:\n%s\nerror: %v", want, &b, err)
		}
	}
}
