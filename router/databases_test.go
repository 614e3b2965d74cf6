package router

import (
	"encoding/json"
	"slices"
	"testing"
)

func TestRefugesCountDownInTheOrderOfTheDatabases(t *testing.T) {
	r := Refuges{Main: 100, Databases: NewDatabases(63, 0, 9, 1)}
	for database, want := range map[int]int{0: 100, 1: 99, 9: 98, 63: 97} {
		if got := r.Of(database); got != want || r.SeenAs(got) != database {
			t.Errorf("database %d has the refuge %d, want %d; that is seen as %d", database, got, want, r.SeenAs(got))
		}
	}
	if !slices.Equal(r.List(), []int{100, 99, 98, 97}) || (Refuges{}).List() != nil || r.Databases.Has(64) || r.Databases.Has(-1) {
		t.Errorf("the refuges are %v, for %v", r.List(), r.Databases)
	}
}

func TestRefugesMustBeAboveTheDatabases(t *testing.T) {
	for database, fits := range map[int]bool{13: true, 14: false} {
		_, err := New(1, []Pool{{Name: "p", Refuge: 15, Databases: NewDatabases(database), Servers: []Server{{Name: "a", Weight: 1}}}}, nil)
		if (err == nil) != fits {
			t.Errorf("database %d: %v", database, err)
		}
	}
}

func FuzzDatabasesSurviveJSON(f *testing.F) {
	for _, text := range []string{"[0,1]", "[63,1,1]", "[64]", "[-1]", "null", "3"} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		var first, second Databases
		if json.Unmarshal(text, &first) != nil {
			return
		}
		written, _ := json.Marshal(first)
		if err := json.Unmarshal(written, &second); err != nil || first != second {
			t.Errorf("%s is %v, and then %v: %v", text, first, second, err)
		}
	})
}
