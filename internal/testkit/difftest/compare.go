package difftest

import (
	"fmt"
	"slices"
	"strings"
)

// Mode compares two replies to the same request. It returns a description of the difference, or "".
type Mode func(got, want *Reply) string

// Exact requires the encoded replies to be equal.
func Exact(got, want *Reply) string {
	if got.Raw != want.Raw {
		return "the bytes differ"
	}
	return ""
}

// exactErrors returns a Mode that compares errors and nulls exactly. For all other replies, it uses the given mode.
func exactErrors(mode Mode) Mode {
	return func(got, want *Reply) string {
		if got.IsError() || want.IsError() || got.Null || want.Null {
			return Exact(got, want)
		}
		return mode(got, want)
	}
}

// Unordered is for replies whose elements can come in any order. size is the number of consecutive elements that belong together,
// for example 2 for an array of names and values. Two replies are equal if they have the same groups of this size, in any order.
// In a map, each key is always in a group with its value. Replies without elements must be exactly equal.
func Unordered(size int) Mode {
	return exactErrors(func(got, want *Reply) string { return unordered(&got.Value, &want.Value, size) })
}

// unordered does the work of Unordered.
func unordered(got, want *Value, size int) string {
	if got.Kind != want.Kind || len(got.Elems) != len(want.Elems) {
		return fmt.Sprintf("type %q with %d elements, not %q with %d", got.Kind, len(got.Elems), want.Kind, len(want.Elems))
	}
	if !got.IsAggregate() {
		if got.Text != want.Text {
			return "the texts differ"
		}
		return ""
	}
	if got.Kind == '%' {
		size = 2
	}
	a, b := groups(got.Elems, size), groups(want.Elems, size)
	for i := range a {
		if a[i] != b[i] {
			return fmt.Sprintf("sorted, there is %s instead of %s", a[i], b[i])
		}
	}
	return ""
}

// groups divides elems into groups with the given size. It returns the groups as strings, sorted alphabetically.
func groups(elems []Value, size int) []string {
	var out []string
	for g := range slices.Chunk(elems, size) {
		var b strings.Builder
		for i := range g {
			b.WriteString(g[i].String())
			b.WriteByte(' ')
		}
		out = append(out, b.String())
	}
	slices.Sort(out)
	return out
}

// String returns the value with its types, for messages.
func (v *Value) String() string {
	switch {
	case v.Null:
		return fmt.Sprintf("%cnull", v.Kind)
	case v.IsAggregate():
		var b strings.Builder
		fmt.Fprintf(&b, "%c[", v.Kind)
		for i := range v.Elems {
			if i > 0 {
				b.WriteByte(' ')
			}
			b.WriteString(v.Elems[i].String())
		}
		return b.String() + "]"
	}
	return fmt.Sprintf("%c%q", v.Kind, v.Text)
}

// Within allows numbers to differ by up to slack, at any depth. Numbers below least must be equal, because they may have a
// special meaning. For example, -1 can stand for a key without a TTL. Everything else must be equal, too.
func Within(slack, least int64) Mode {
	return exactErrors(func(got, want *Reply) string { return compareNumbers(&got.Value, &want.Value, slack, least, nil) })
}

// Fields allows some numbers to differ by up to slack: the values of the fields with the given names. The fields can be in a
// map, or in an array of names and values.
func Fields(slack int64, names ...string) Mode {
	return exactErrors(func(got, want *Reply) string { return compareNumbers(&got.Value, &want.Value, slack, 0, names) })
}

// compareNumbers allows numbers to differ by up to slack. If there are names, this is only allowed for numbers that follow one of
// these names.
func compareNumbers(got, want *Value, slack, least int64, names []string) string {
	if got.Kind != want.Kind || got.Null != want.Null || len(got.Elems) != len(want.Elems) {
		return fmt.Sprintf("%s instead of %s", got, want)
	}
	for i := range got.Elems {
		g, w := &got.Elems[i], &want.Elems[i]
		if i > 0 && slices.Contains(names, got.Elems[i-1].Text) && near(g, w, slack, least) {
			continue
		}
		if diff := compareNumbers(g, w, slack, least, names); diff != "" {
			return diff
		}
	}
	if got.Text == want.Text || len(names) == 0 && near(got, want, slack, least) {
		return ""
	}
	return fmt.Sprintf("%s instead of %s", got, want)
}

// near reports whether two numbers differ by at most slack. Numbers below least must be equal.
func near(got, want *Value, slack, least int64) bool {
	g, ok := got.Int()
	w, ok2 := want.Int()
	if !ok || !ok2 || got.Kind != want.Kind {
		return false
	}
	return g == w || min(g, w) >= least && max(g, w)-min(g, w) <= slack
}

// Shape compares only the types of the values, and the number of elements in each aggregate. It compares errors and nulls
// exactly.
func Shape(got, want *Reply) string {
	return exactErrors(func(got, want *Reply) string { return shape(&got.Value, &want.Value) })(got, want)
}

// shape compares two values, and then their elements.
func shape(got, want *Value) string {
	if got.Kind != want.Kind || got.Null != want.Null || len(got.Elems) != len(want.Elems) {
		return fmt.Sprintf("%s has another shape than %s", got, want)
	}
	for i := range got.Elems {
		if diff := shape(&got.Elems[i], &want.Elems[i]); diff != "" {
			return diff
		}
	}
	return ""
}

// Kind compares only the types of two replies. Errors are compared exactly.
func Kind(got, want *Reply) string {
	return exactErrors(func(got, want *Reply) string {
		if got.Kind != want.Kind {
			return fmt.Sprintf("type %q instead of %q", got.Kind, want.Kind)
		}
		return ""
	})(got, want)
}

// Length compares the types of two replies, and the lengths of their texts. Errors and nulls are compared exactly.
func Length(got, want *Reply) string {
	return exactErrors(func(got, want *Reply) string {
		if got.Kind != want.Kind || len(got.Text) != len(want.Text) {
			return fmt.Sprintf("%q of %d bytes instead of %q of %d", got.Kind, len(got.Text), want.Kind, len(want.Text))
		}
		return ""
	})(got, want)
}

// UnorderedDeep ignores the order of the elements in all aggregates, at any depth. If an element is one of the ignored names,
// UnorderedDeep skips this name and the value after it.
func UnorderedDeep(ignored ...string) Mode {
	return exactErrors(func(got, want *Reply) string {
		g, w := SortedText(&got.Value, ignored...), SortedText(&want.Value, ignored...)
		for i := range min(len(g), len(w)) {
			if g[i] != w[i] {
				return fmt.Sprintf("sorted, there is %s instead of %s", g[max(0, i-200):min(len(g), i+100)], w[max(0, i-200):min(len(w), i+100)])
			}
		}
		if len(g) != len(w) {
			return "one reply has more elements than the other"
		}
		return ""
	})
}

// SortedText returns a text that is the same for every order of the elements of v. If an element is one of the ignored names,
// SortedText leaves out this name and the value after it.
func SortedText(v *Value, ignored ...string) string {
	if !v.IsAggregate() {
		return v.String()
	}
	var out []string
	for i := 0; i < len(v.Elems); i++ {
		if i+1 < len(v.Elems) && slices.Contains(ignored, v.Elems[i].Text) {
			i++
			continue
		}
		out = append(out, SortedText(&v.Elems[i], ignored...))
	}
	slices.Sort(out)
	return fmt.Sprintf("%c[%s]", v.Kind, strings.Join(out, " "))
}

// Superset is like Unordered, but accepts additional groups in got.
func Superset(size int) Mode {
	return exactErrors(func(got, want *Reply) string {
		if got.Kind != want.Kind || !got.IsAggregate() {
			return "the types differ"
		}
		found := groups(got.Elems, size)
		for _, group := range groups(want.Elems, size) {
			if _, ok := slices.BinarySearch(found, group); !ok {
				return "there is no " + group
			}
		}
		return ""
	})
}
