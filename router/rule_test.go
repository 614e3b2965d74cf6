package router

import (
	"strconv"
	"testing"
)

// homesBy returns the slots of some keys in a pool of four servers.
func homesBy(t *testing.T, r Rule) (homes []int32, err error) {
	t.Helper()
	s, err := New(1, []Pool{{Name: "main", Servers: []Server{{Name: "a", Weight: 1}}, Slots: 5, KeepOrder: true}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	var slots []Slot
	for i, name := range []string{"a", "b", "c", "d"} {
		slots = append(slots, Slot{Index: i, Name: name, Weight: 1})
	}
	l, err := s.ListBy(0, slots, r)
	if err != nil {
		return nil, err
	}
	s = s.WithListing(0, l)
	for i := range 2000 {
		homes = append(homes, s.Home(0, []byte("key:"+strconv.Itoa(i))).Server)
	}
	return homes, nil
}

func TestVacatingAServerMovesOnlyItsKeys(t *testing.T) {
	for _, distribution := range []string{"ring", "jump", "maglev", "ketama", "modula"} {
		before, err := homesBy(t, Rule{Distribution: distribution})
		if err != nil {
			t.Fatal(err)
		}
		after, err := homesBy(t, Rule{Distribution: distribution, Vacated: NewServerSet(1)})
		if err != nil {
			t.Fatal(err)
		}
		for i := range before {
			if after[i] == 1 || before[i] != 1 && after[i] != before[i] {
				t.Fatalf("%s: key %d goes from slot %d to slot %d", distribution, i, before[i], after[i])
			}
		}
		if _, err := homesBy(t, Rule{Distribution: distribution, Vacated: NewServerSet(0, 1, 2, 3)}); err == nil {
			t.Errorf("%s: all servers can be vacated", distribution)
		}
	}
}

func TestARulePlacesKeysLikeAPoolWithItsSettings(t *testing.T) {
	got, err := homesBy(t, Rule{Distribution: "ketama", Hash: "md5", HashTag: "y1"})
	if err != nil {
		t.Fatal(err)
	}
	pool := Pool{Name: "main", Distribution: "ketama", Hash: "md5", HashTag: "y1"}
	for _, name := range []string{"a", "b", "c", "d"} {
		pool.Servers = append(pool.Servers, Server{Name: name, Weight: 1})
	}
	s, err := New(1, []Pool{pool}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i, home := range got {
		if want := s.Home(0, []byte("key:"+strconv.Itoa(i))).Server; home != want {
			t.Fatalf("key %d is in slot %d, want %d", i, home, want)
		}
	}
}
