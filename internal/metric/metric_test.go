package metric

import (
	"math"
	"reflect"
	"testing"
	"time"
)

func TestDurationIsCountedInItsBucket(t *testing.T) {
	var durations []time.Duration
	for i := range 40 {
		d := time.Duration(1) << i * time.Microsecond
		durations = append(durations, d-1, d, d+1)
	}
	durations = append(durations, -time.Hour, -1, 0, 1, math.MinInt64, math.MaxInt64)
	for _, d := range durations {
		var h Histogram
		h.Observe(d)
		for i, n := range h.Buckets {
			aboveLower := i == 0 || d.Seconds() > Bound(i-1)
			belowUpper := i == Bounded || d.Seconds() <= Bound(i)
			want := uint64(0)
			if aboveLower && belowUpper {
				want = 1
			}
			if n != want {
				t.Errorf("%v: bucket %d has %d", d, i, n)
			}
		}
	}
}

func TestBoundsDoubleFrom16MicrosecondsTo16Seconds(t *testing.T) {
	if got, want := Bound(0), 16e-6; got != want {
		t.Errorf("first bound %v, want %v", got, want)
	}
	for i := 1; i < Bounded; i++ {
		if Bound(i) != 2*Bound(i-1) {
			t.Errorf("bound %d is %v, and the previous one %v", i, Bound(i), Bound(i-1))
		}
	}
	if last := Bound(Bounded - 1); last < 16 || last > 17 {
		t.Errorf("last bound %v", last)
	}
}

func TestAddingHistogramsCountsAllDurations(t *testing.T) {
	var a, b, both Histogram
	for i := range 1000 {
		d := time.Duration(i*i*i) * time.Microsecond
		both.Observe(d)
		if i%3 == 0 {
			a.Observe(d)
		} else {
			b.Observe(d)
		}
	}
	a.Add(&b)
	if a.Buckets != both.Buckets || math.Abs(a.Sum-both.Sum) > 1e-6*both.Sum {
		t.Errorf("%v, want %v", a, both)
	}
	if a.Count() != 1000 {
		t.Errorf("count %d", a.Count())
	}
}

func BenchmarkObserve(b *testing.B) {
	var h Histogram
	for i := range b.N {
		h.Observe(time.Duration(i))
	}
}

func TestLabelValuesAreUnique(t *testing.T) {
	for what, names := range map[string][]string{
		"cut": cutNames[:], "refusal": refusalNames[:], "result": resultNames[:], "server error": serverErrorNames[:],
	} {
		seen := map[string]bool{}
		for i, name := range names {
			if name == "" || seen[name] {
				t.Errorf("%s %d is called %q", what, i, name)
			}
			seen[name] = true
		}
	}
}

func TestAddIncludesEveryField(t *testing.T) {
	expectAllFieldsAdded(t, (*Clients).Add)
	expectAllFieldsAdded(t, (*Commands).Add)
	expectAllFieldsAdded(t, (*Server).Add)
}

// expectAllFieldsAdded fills a T with numbers, adds it to a copy, and expects twice these numbers.
func expectAllFieldsAdded[T any](t *testing.T, add func(sum, more *T)) {
	t.Helper()
	var one, sum T
	fill(reflect.ValueOf(&one).Elem(), 1)
	fill(reflect.ValueOf(&sum).Elem(), 1)
	add(&sum, &one)
	var twice T
	fill(reflect.ValueOf(&twice).Elem(), 2)
	if !reflect.DeepEqual(sum, twice) {
		t.Errorf("%T: got %+v", one, sum)
	}
}

// fill gives each number in v a different value, which is proportional to factor.
func fill(v reflect.Value, factor int) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i), factor*(i+1))
		}
	case reflect.Array:
		for i := range v.Len() {
			fill(v.Index(i), factor*(i+1))
		}
	case reflect.Uint64:
		v.SetUint(uint64(factor))
	case reflect.Float64:
		v.SetFloat(float64(factor))
	}
}

func TestQuantileIsInterpolatedWithinItsBucket(t *testing.T) {
	var h Histogram
	if got := h.Quantile(0.99); got != 0 {
		t.Errorf("empty: %v", got)
	}
	for range 90 {
		h.Observe(20 * time.Microsecond) // between 16 and 32 µs
	}
	for range 10 {
		h.Observe(3 * time.Millisecond) // between 2.048 and 4.096 ms
	}
	for part, want := range map[float64]time.Duration{0.45: 24 * time.Microsecond, 0.9: 32 * time.Microsecond, 0.95: 3072 * time.Microsecond} {
		if got := h.Quantile(part); got < want-time.Microsecond || got > want+time.Microsecond {
			t.Errorf("%v: got %v, want %v", part, got, want)
		}
	}
	var slow Histogram
	slow.Observe(time.Hour)
	if got := slow.Quantile(0.5); got != 16777216*time.Microsecond {
		t.Errorf("beyond the last bound: %v", got)
	}
}
