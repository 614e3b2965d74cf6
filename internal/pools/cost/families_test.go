package cost

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// spreading returns a side of so many servers that only hashes the keys with some prefixes. nil stands for all.
func spreading(servers int, prefixes []string) Side {
	var list []Server
	for i := range servers {
		list = append(list, server(fmt.Sprint(i), 1))
	}
	s := side(list...)
	hashed := s.Owner
	s.Spread, s.Owner = prefixes, func(key []byte) int {
		if !slices.ContainsFunc(orAllKeys(prefixes), func(p string) bool { return strings.HasPrefix(string(key), p) }) {
			return 0
		}
		return hashed(key)
	}
	return s
}

func TestFamiliesDecideWhetherASpreadPartsKeys(t *testing.T) {
	cache, both := []string{"cache:"}, []string{"cache:", "rq:"}
	mixed, anchored := FamilyUse{By: "x", Prefix: "rq:job:"}, FamilyUse{By: "x", Prefix: "rq:job:", Anchored: true}
	for name, c := range map[string]struct {
		before, after Side
		use           FamilyUse
		parts         bool
	}{
		"growth with a new list":         {spreading(1, nil), spreading(3, cache), mixed, false},
		"growth with too long a list":    {spreading(1, nil), spreading(3, both), mixed, true},
		"growth with a list":             {spreading(1, cache), spreading(3, cache), anchored, false},
		"anchored keys of any name":      {spreading(1, cache), spreading(3, cache), FamilyUse{By: "x", Anchored: true}, false},
		"mixed keys of any name":         {spreading(1, cache), spreading(3, cache), FamilyUse{By: "x"}, true},
		"the list grows":                 {spreading(3, cache), spreading(3, both), anchored, true},
		"the list grows by other keys":   {spreading(3, cache), spreading(3, []string{"cache:", "rq:result:"}), anchored, false},
		"the list grows within a family": {spreading(3, cache), spreading(3, []string{"cache:", "rq:job:7"}), anchored, true},
		"the list grows on one node":     {spreading(1, cache), spreading(1, both), anchored, false},
		"the list is removed":            {spreading(3, cache), spreading(3, nil), anchored, true},
		"the list shrinks":               {spreading(3, both), spreading(3, cache), mixed, false},
	} {
		// Another process knows as much from the notes, unless the prefixes only differ after their stems.
		written := FamilyNotes("main", []FamilyUse{c.use})
		noted, _ := FamiliesIn("main", c.after.Spread, func(asked []Note) (map[Note]bool, error) {
			found := map[Note]bool{}
			for _, n := range asked {
				found[n] = slices.Contains(written, n)
			}
			return found, nil
		})
		for _, by := range []struct {
			uses  []FamilyUse
			parts bool
		}{{[]FamilyUse{c.use}, c.parts}, {noted, c.parts || strings.Contains(name, "other keys")}} {
			change := Change{Confirm: "force", Before: c.before, After: c.after, Copies: true, Families: by.uses}
			if !c.use.Anchored {
				change.Together = []Use{{By: "x"}}
			}
			if costs := Of(change); len(costs) > 0 != by.parts {
				t.Errorf("%s, with %+v: %+v", name, by.uses, costs)
			}
		}
	}
}

func TestAUseWithoutFamiliesStandsForAll(t *testing.T) {
	uses, _ := FamiliesIn("main", []string{"cache:"}, func([]Note) (map[Note]bool, error) { return map[Note]bool{UsedTogether("main"): true}, nil })
	if !slices.Equal(uses, []FamilyUse{{}}) {
		t.Errorf("got %+v", uses)
	}
}

func TestNotesAboutFamiliesAreFew(t *testing.T) {
	var uses []FamilyUse
	for i := range 1000 {
		uses = append(uses, FamilyUse{Prefix: fmt.Sprintf("%c%c:", 'a'+i%26, '0'+i/26*2)})
		if i == 10 && slices.ContainsFunc(FamilyNotes("main", uses), func(n Note) bool { return !slices.Contains(PossibleFamilyNotes("main"), n) }) {
			t.Error("a note cannot be asked for")
		}
	}
	if notes := FamilyNotes("main", uses); len(notes) != 2 || !slices.Contains(notes, stemNote("main", "", false)) {
		t.Errorf("got %d notes", len(notes))
	}
}
