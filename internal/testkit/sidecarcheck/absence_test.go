package sidecarcheck

import (
	"testing"
	"time"
)

func TestKeyMayOnlyReturnWithAWriteThatTheMissCouldNotSee(t *testing.T) {
	for _, test := range []struct {
		name    string
		reply   any           // to a SET from the time 1
		replied time.Duration // the key is missing from 3 to 4
		read    bool          // its value is read at the time 2
		found   time.Duration
		returns bool
	}{
		{"the write was acknowledged", "OK", 2, false, 5, true},
		{"the write was in progress", "OK", 4, false, 5, false},
		{"the write may have come late", ErrLost, 2, false, 5, false},
		{"the write without a reply was read", ErrLost, 2, true, 5, true},
		{"the reads overlap", "OK", 2, false, 4, false},
	} {
		for _, value := range []string{"v", ""} {
			a := absences{}
			a.set(1, "k", "v")(test.replied, test.reply)
			if test.read {
				a.see("k", sighting{start: 2, end: 2, value: "v"}, true)
			}
			a.see("k", sighting{start: 3, end: 4}, false)
			a.see("k", sighting{start: test.found, end: 6, value: value}, true)
			if got := a.returns(); len(got) > 0 != test.returns {
				t.Errorf("%s, and %q is read: %q", test.name, value, got)
			}
		}
	}
}
