package copies

import "testing"

func TestOnlyManyLeftoversInALargeSampleStopAStart(t *testing.T) {
	for _, c := range []struct {
		a, b  tally
		where string
		stops bool
	}{
		{tally{50, 5}, tally{50, 0}, "5 of 50 sampled keys on a", true},
		{tally{50, 2}, tally{50, 2}, "2 of 50 sampled keys on a, 2 of 50 sampled keys on b", false},
		{tally{99, 99}, tally{}, "99 of 99 sampled keys on a", false},
		{tally{1000, 0}, tally{3, 3}, "3 of 3 sampled keys on b", false},
	} {
		byServer := []map[int]tally{{0: c.a, 5: {500, 500}}, {0: c.b}}
		got := summarise([]string{"a", "b"}, byServer, func(database int) bool { return database == 0 })
		if want := (Sample{c.where, c.stops}); got != want {
			t.Errorf("%v and %v: got %+v, want %+v", c.a, c.b, got, want)
		}
	}
}

func TestUnnamedDatabaseOnlyCountsIfItsKeysAreSharded(t *testing.T) {
	for name, c := range map[string]struct {
		a, b tally
		want bool
	}{
		"a server was added":         {tally{90, 30}, tally{90, 30}, true},
		"a program on one server":    {tally{90, 30}, tally{}, false},
		"programs on both of a pair": {tally{90, 44}, tally{90, 43}, false},
	} {
		if got := isSharded([]map[int]tally{{1: c.a}, {1: c.b}}, 1); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
