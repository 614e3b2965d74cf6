package erase

import (
	"slices"
	"strings"
	"testing"
)

// sentBy returns the first words of the commands that all three kinds of deletion send for a reason.
func sentBy(t *testing.T, why Reason, durable bool) (sent []string) {
	s := Server{Durable: durable, Send: func(args ...string) error {
		sent = append(sent, args[0])
		return nil
	}}
	errs := []error{s.Keys(why, "k"), s.Refuge(why, Kept{}), s.All(why)}
	if succeeded := slices.DeleteFunc(errs, func(err error) bool { return err != nil }); len(succeeded) != len(sent) {
		t.Errorf("%q: %d deletions succeed, but %q are sent", why, len(succeeded), sent)
	}
	return sent
}

func TestReasonLimitsWhatIsDeleted(t *testing.T) {
	for why, want := range map[Reason]struct{ cache, durable string }{
		Outdated:     {"UNLINK FLUSHALL", ""},
		Rerouted:     {"EVAL", ""},
		Leftover:     {"UNLINK", "UNLINK"},
		Copied:       {"UNLINK", "UNLINK"},
		HandedOver:   {"FLUSHALL", "FLUSHALL"},
		Cleaned:      {"UNLINK", "UNLINK"},
		AdoptedEmpty: {"FLUSHALL", "FLUSHALL"},
		"":           {},
		"made up":    {},
	} {
		cache := strings.Join(sentBy(t, why, false), " ")
		durable := strings.Join(sentBy(t, why, true), " ")
		if cache != want.cache || durable != want.durable {
			t.Errorf("%q sends %q in a cache and %q in a durable pool, want %q", why, cache, durable, want)
		}
	}
}

func TestOnlyOwnKeysAreDeletedWithoutAReason(t *testing.T) {
	var sent []string
	s := Server{Send: func(args ...string) error {
		sent = append(sent, args...)
		return nil
	}}
	if s.Own("session:1") == nil || s.Own("__ringmain:marker") != nil || !slices.Equal(sent, []string{"UNLINK", "__ringmain:marker"}) {
		t.Errorf("sent %q", sent)
	}
}
