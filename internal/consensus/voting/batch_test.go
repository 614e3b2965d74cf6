package voting

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestBatchesKeepTheOrderOnEachKey(t *testing.T) {
	release := NewScript("release", Release, "return {1}")
	on := func(script *Script, within time.Duration, keys ...string) queuedCall {
		return queuedCall{Call: Call{Script: script, Within: within, Keys: keys}}
	}
	many := slices.Repeat([]string{"m"}, maxBatchKeys-1)
	for name, c := range map[string]struct {
		calls []queuedCall
		want  string
	}{
		"two scripts":     {[]queuedCall{on(vote, 0, "a"), on(release, 0, "b"), on(vote, 0, "c"), on(release, 0, "d")}, "[[0 2] [1 3]]"},
		"the same key":    {[]queuedCall{on(vote, 0, "a"), on(release, 0, "b"), on(vote, 0, "c", "b"), on(vote, 0, "d")}, "[[0] [1] [2 3]]"},
		"two time limits": {[]queuedCall{on(vote, 1, "a"), on(vote, 2, "b"), on(vote, 1, "c")}, "[[0 2] [1]]"},
		"too many keys":   {[]queuedCall{on(vote, 0, many...), on(vote, 0, "a"), on(vote, 0, "b")}, "[[0 1] [2]]"},
		"pages of a list": {[]queuedCall{on(vote, 0), on(vote, 0)}, "[[0] [1]]"},
	} {
		for i := range c.calls {
			c.calls[i].Args = []string{fmt.Sprint(i)}
		}
		var got [][]string
		for _, batch := range formBatches(c.calls) {
			var numbers []string
			for _, call := range batch {
				numbers = append(numbers, call.Args[0])
			}
			got = append(got, numbers)
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: the batches are %v, want %s", name, got, c.want)
		}
	}
}

func TestQueuedCallStaysInItsEra(t *testing.T) {
	var atEnd func()
	f := newFixture(t, 3, FsyncAlways, func(s *Settings) { s.AtEnd = func(f func()) { atEnd = f } }).initialised()
	f.set.Start()
	f.clock.pass(time.Second)
	var got Answer
	f.set.Call(Call{Script: vote, Keys: []string{"k"}}, func(a Answer) { got = a })
	f.set.era++
	if atEnd(); got.Reason != serverReplaced {
		t.Errorf("the answer is %+v", got)
	}
}

func TestFailedBatchFailsEachCall(t *testing.T) {
	for _, c := range []struct {
		batch Answer
		want  Outcome
	}{
		{Answer{Outcome: NotDone, Reason: "is down"}, NotDone},
		{Answer{Outcome: Unknown, Reason: "is late"}, Unknown},
		{Answer{Values: []Value{{Int: 1}, {Int: 1}}}, Unknown},
		{Answer{Values: []Value{{Int: 0}, {Int: 0}, {Int: 0}}}, Unknown},
	} {
		answers := splitAnswer(c.batch, 2)
		if len(answers) != 2 || slices.ContainsFunc(answers, func(a Answer) bool { return a.Outcome != c.want || a.Reason == "" }) {
			t.Errorf("%+v becomes %+v", c.batch, answers)
		}
	}
}

func FuzzSplitAnswer(f *testing.F) {
	f.Add([]byte{1, 7, 0, 2, 8, 9}, uint8(3))
	f.Add([]byte{255, 3}, uint8(2))
	f.Add([]byte{0, 2, 1}, uint8(2))
	f.Fuzz(func(t *testing.T, numbers []byte, calls uint8) {
		var values, joined []Value
		for _, n := range numbers {
			values = append(values, Value{Int: int64(int8(n))})
		}
		answers := splitAnswer(Answer{Values: values}, 1+int(calls))
		for _, a := range answers {
			joined = append(append(joined, Value{Int: int64(len(a.Values))}), a.Values...)
		}
		if len(answers) != 1+int(calls) || answers[0].Outcome == Done && !slices.Equal(joined, values) {
			t.Errorf("%v becomes %+v", numbers, answers)
		}
	})
}
