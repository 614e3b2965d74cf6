package replio

import (
	"fmt"
	"strconv"
	"testing"

	"ringmain/internal/replication/replset"
	"ringmain/internal/state/traits"
)

// searchedPrimary has keys on some pages of SCAN, and statistics that show no use of a module.
type searchedPrimary struct {
	// moduleKeyOn is the page with a module's key, counted from 1, or 0.
	pages, moduleKeyOn int
	hasIndex           bool
}

func (p searchedPrimary) ask(args ...string) ([]byte, error) {
	text := "db0:keys=9,expires=0\r\n"
	switch args[0] {
	case "FT._LIST":
		if p.hasIndex {
			return []byte("*1\r\n+index\r\n"), nil
		}
		return []byte("*0\r\n"), nil
	case "EVAL":
		cursor, _ := strconv.Atoi(args[len(args)-1])
		if text = strconv.Itoa((cursor + 1) % p.pages); cursor+1 == p.moduleKeyOn {
			text = ""
		}
	}
	return fmt.Appendf(nil, "$%d\r\n%s\r\n", len(text), text), nil
}

func TestDataOfModulesIsFoundBeforeAFullCopy(t *testing.T) {
	const many = 3 * pagesPerVet
	source := traits.Traits{Release: "Redis 7.0", Modules: []string{"search"}}
	for name, c := range map[string]struct {
		primary searchedPrimary
		want    bool
	}{
		"only plain keys": {searchedPrimary{pages: many}, false},
		"an early key":    {searchedPrimary{pages: many, moduleKeyOn: 1}, true},
		"a late key":      {searchedPrimary{pages: many, moduleKeyOn: many}, true},
		"an index":        {searchedPrimary{pages: 1, hasIndex: true}, true},
	} {
		op := replset.Vet{Own: traits.Traits{Release: source.Release}, NeedsCopy: true}
		var r replset.Result
		for range many {
			r = vetModules(c.primary.ask, op, source)
			if op.Search = r.Search; r.UsesModules || r.Search == (replset.KeySearch{}) {
				break
			}
		}
		if r.UsesModules != c.want || r.Err != nil || !c.want && r.Search != (replset.KeySearch{}) {
			t.Errorf("%s: UsesModules is %v, at %+v (%v)", name, r.UsesModules, r.Search, r.Err)
		}
	}
}
