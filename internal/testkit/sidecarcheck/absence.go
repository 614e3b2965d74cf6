package sidecarcheck

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"
)

// absences checks that a key which a client has seen missing stays so until it is written again. Package history cannot, because it
// lets a cache forget a key, and says nothing about its return.
type absences map[string]*sightings

// sightings has what clients have done with one key, and seen of it.
type sightings struct {
	writes        map[string]*write // by value; each value is written once
	found, missed []sighting
}

// write is a command that may have created the key.
type write struct {
	sent time.Duration
	// executedBy is when it was acknowledged or its value was first read. It is never until then, and before sent for a refused write.
	executedBy time.Duration
}

const never = time.Duration(math.MaxInt64)

// sighting is a read. A search lasts from its first request to its last reply.
type sighting struct {
	command    []string
	start, end time.Duration
	value      string // "" if the read only shows that the key exists
}

func (s sighting) String() string { return fmt.Sprintf("%q (%v to %v)", s.command, s.start, s.end) }

// set records a SET, and returns the function that takes its reply.
func (a absences) set(now time.Duration, key, value string) func(now time.Duration, reply any) {
	if a[key] == nil {
		a[key] = &sightings{writes: map[string]*write{}}
	}
	w := &write{sent: now, executedBy: never}
	a[key].writes[value] = w
	return func(now time.Duration, reply any) {
		switch errorCode(reply) {
		case "":
			w.executedBy = min(w.executedBy, now)
		case "UNCERTAIN":
		default:
			w.executedBy = -1
		}
	}
}

// see records whether a read has found a key. A key that nobody has written yet has nothing that could come back.
func (a absences) see(key string, s sighting, exists bool) {
	switch k := a[key]; {
	case k == nil:
	case !exists:
		k.missed = append(k.missed, s)
	default:
		k.found = append(k.found, s)
		if w := k.writes[s.value]; w != nil {
			w.executedBy = min(w.executedBy, s.end)
		}
	}
}

// withPrefix returns the keys that were ever written and begin with prefix, in order.
func (a absences) withPrefix(prefix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(a)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
}

// returns describes the first return of each key that has come back.
func (a absences) returns() (cases []string) {
	for _, key := range a.withPrefix("") {
		if text := a[key].firstReturn(); text != "" {
			cases = append(cases, key+" "+text)
		}
	}
	return cases
}

func (k *sightings) firstReturn() string {
	for _, hit := range k.found {
		var miss *sighting // of those that have ended before the hit, the one that began last
		for i := range k.missed {
			if m := &k.missed[i]; m.end < hit.start && (miss == nil || m.start > miss.start) {
				miss = m
			}
		}
		if miss != nil && !k.explains(hit, miss.start) {
			return fmt.Sprintf("is missing for %v, and then %v finds it with the value %q", *miss, hit, hit.value)
		}
	}
	return ""
}

// explains reports whether a read may have found a write that was executed at a time or later.
func (k *sightings) explains(hit sighting, since time.Duration) bool {
	for value, w := range k.writes {
		if (hit.value == "" || hit.value == value) && w.sent <= hit.end && w.executedBy >= since {
			return true
		}
	}
	return false
}
