package counter

import (
	"math"
	"reflect"
	"testing"
)

func TestStateRoundTrip(t *testing.T) {
	s := state{}
	for i := range 3 * maxBatches {
		s = s.withBatch(maxBatches, batch{by: uint64(i%100) << 40, seq: uint64(i)}, value{n: int64(i) * math.MinInt64 / 200, exists: true})
		if i%7 == 0 {
			s = s.withBatch(maxBatches, batch{by: 5, seq: uint64(i)}, value{deleted: true})
		}
		s.text = []string{"", "a b", "1 2\n3"}[i%3]
		got, ok := parseState(string(s.append(nil)))
		if !ok || !reflect.DeepEqual(got, s) {
			t.Fatalf("step %d: got %+v, %v, want %+v", i, got, ok, s)
		}
		if v, ok := valueOf(string(s.append(nil))); !ok || v != s.value {
			t.Fatalf("step %d: the value is read as %+v", i, v)
		}
		if len(s.batches) > maxBatches {
			t.Fatalf("%d batches are remembered", len(s.batches))
		}
	}
	if got, ok := parseState(""); !ok || !reflect.DeepEqual(got, state{}) {
		t.Errorf("an empty text is parsed as %+v, %v", got, ok)
	}
}

func TestInvalidStatesAreRejected(t *testing.T) {
	for _, text := range []string{" ", "x 1", "1", "1 x", "1 2 ", "1 2 3", "1 2 0123456789abcdef 3 4", "1 2 0123456789ABCDEF 3 4 5",
		"1 2 0123456789abcdef 3 4 5 ", "9223372036854775808 1", "1 2 123 3 4 5"} {
		if s, ok := parseState(text); ok {
			t.Errorf("%q is parsed as %+v", text, s)
		}
	}
	for _, text := range []string{"", noBallot[1:], "0000000000000000x0000000000000000", "000000000000000G.0000000000000000"} {
		if b, ok := parseBallot(text); ok {
			t.Errorf("%q is parsed as ballot %v", text, b)
		}
	}
}

func TestEncodedBallotsKeepTheirOrder(t *testing.T) {
	list := []ballot{{0, 0}, {0, 1}, {9, 1}, {10, 0}, {10, math.MaxUint64}, {1 << epochBits, 0}, {math.MaxUint64, 0}}
	for i, a := range list {
		if got, ok := parseBallot(a.String()); !ok || got != a {
			t.Errorf("%v is read as %v", a, got)
		}
		for j, b := range list {
			if a.less(b) != (i < j) || (a.String() < b.String()) != (i < j) {
				t.Errorf("%v and %v", a, b)
			}
		}
	}
}

func TestStateReportsForgottenBatches(t *testing.T) {
	s := state{}.withBatch(2, batch{by: 1, seq: 1}, value{n: 1, exists: true}) // version 1
	built := s.version
	s = s.withBatch(2, batch{by: 2, seq: 1}, value{n: 2, exists: true}) // version 2 may be the batch's own
	if s.forgotten(2, built) {
		t.Error("forgotten, although version 1 is still there")
	}
	s = s.withBatch(2, batch{by: 3, seq: 1}, value{n: 3, exists: true})
	s = s.withBatch(2, batch{by: 4, seq: 1}, value{n: 4, exists: true})
	if !s.forgotten(2, built) {
		t.Error("not forgotten, although version 2 is missing")
	}
	if s.forgotten(3, built) {
		t.Error("forgotten, although the state has room for all entries")
	}
}
