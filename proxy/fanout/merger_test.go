package fanout

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// manyElements returns three parts. Their replies have n elements together, and order has the index of the part for
// each element.
func manyElements(n int) (order []int32, parts []Part) {
	bodies := make([]strings.Builder, 3)
	counts := make([]int, len(bodies))
	rng := rand.New(rand.NewPCG(1, 2))
	for i := range n {
		part := i % len(bodies)
		if i >= len(bodies) {
			part = rng.IntN(len(bodies))
		}
		order = append(order, int32(part))
		counts[part]++
		value := fmt.Sprintf("%c%d%s", 'a'+part, i, strings.Repeat("x", i%50))
		fmt.Fprintf(&bodies[part], "$%d\r\n%s\r\n", len(value), value)
	}
	for i := range bodies {
		p := Part{Node: string(rune('a' + i)), Keys: counts[i], Reply: [][]byte{fmt.Appendf(nil, "*%d\r\n", counts[i])}}
		for rest := []byte(bodies[i].String()); len(rest) > 0; {
			size := min(len(rest), 100)
			p.Reply, rest = append(p.Reply, rest[:size]), rest[size:]
		}
		parts = append(parts, p)
	}
	return order, parts
}

func TestMergingStepByStepGivesSameReply(t *testing.T) {
	const elements, units = 1000, 10
	for _, kind := range []Kind{Values, Arrays} {
		checked := 0 // the number of calls of OwnsKey: for Arrays, the merger calls it once to count a key and once to emit it
		var whole, sliced strings.Builder
		order, parts := manyElements(elements)
		cmd := &Command{Kind: kind, Order: order, OwnsKey: func(int, []byte) bool { checked++; return true }}
		MergeAll(func(b []byte) { whole.Write(b) }, cmd, parts)

		_, parts = manyElements(elements)
		var m merger
		checked = 0
		m.Begin(func(b []byte) { sliced.Write(b) }, cmd, parts)
		steps := 1
		for before := 0; !m.Step(units); steps++ {
			processed := m.nextKey + checked // nextKey counts the elements of Values
			if processed-before > units {
				t.Fatalf("kind %d: a step of %d units passes %d elements", kind, units, processed-before)
			}
			before = processed
		}
		if steps < elements/units {
			t.Errorf("kind %d: %d elements take %d steps", kind, elements, steps)
		}
		if whole.String() != sliced.String() {
			t.Errorf("kind %d: the reply in slices differs", kind)
		}
	}
}

func TestLongElementsCountAsMoreWork(t *testing.T) {
	value := strings.Repeat("x", 20*bytesPerUnit)
	reply := fmt.Appendf(nil, "*2\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n", len(value), value, len(value), value)
	var m merger
	m.Begin(func([]byte) {}, &Command{Kind: Values, Order: []int32{0, 0}}, []Part{{Keys: 2, Reply: [][]byte{reply}}})
	if m.Step(10) || m.nextKey != 1 {
		t.Errorf("%d elements of 20 units each are passed in a step of 10 units", m.nextKey)
	}
}

func TestShortValuesAreJoinedAndKeepTheirPlacesAmongLongOnes(t *testing.T) {
	const keys = 600
	want, order := fmt.Sprintf("*%d\r\n", keys), make([]int32, keys)
	parts := make([]Part, 2)
	for i := range parts {
		parts[i] = Part{Keys: keys / 2, Reply: [][]byte{fmt.Appendf(nil, "*%d\r\n", keys/2)}}
	}
	for i := range order {
		value := fmt.Sprintf("%030d", i)
		if i%250 == 7 {
			value += strings.Repeat("x", i*bytesPerUnit/7)
		}
		element := fmt.Sprintf("$%d\r\n%s\r\n", len(value), value)
		order[i], want = int32(i%2), want+element
		parts[i%2].Reply = append(parts[i%2].Reply, []byte(element))
	}
	var pieces []string
	MergeAll(func(b []byte) { pieces = append(pieces, string(b)) }, &Command{Kind: Values, Order: order}, parts)
	if got := strings.Join(pieces, ""); got != want || len(pieces) > keys/20 {
		t.Errorf("the reply has %d pieces, and is right: %t", len(pieces), got == want)
	}
}
