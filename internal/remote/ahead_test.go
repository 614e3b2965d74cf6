package remote

import (
	"errors"
	"strings"
	"testing"
)

func TestNoAnswerThatWasReadAheadIsOlderThanTheOneBefore(t *testing.T) {
	for name, c := range map[string]struct {
		failure     error // of the question b
		asked, want string
	}{
		"as expected":          {nil, "a b a c", "early early early early"},
		"one is skipped":       {nil, "a c", "early early"},
		"one is passed":        {nil, "c b", "early now"},
		"one is repeated":      {nil, "b b c", "early now now"},
		"another comes":        {nil, "a x b", "early now now"},
		"the permit has ended": {ErrNoPermit, "a b c", "early now now"},
		"one has failed":       {errors.New("silent"), "a b c", "early silent early"},
	} {
		send := func(calls []Call) {
			for k := range calls {
				calls[k].Reply = []byte("early")
			}
			calls[1].Err = c.failure
		}
		now := Asker(func(...string) ([]byte, error) { return []byte("now"), nil })
		ask := now.ReadAhead(send, [][]string{{"a"}, {"b"}, {"a"}, {"c"}})
		var answers []string
		for question := range strings.FieldsSeq(c.asked) {
			reply, err := ask(question)
			if err != nil {
				reply = []byte(err.Error())
			}
			answers = append(answers, string(reply))
		}
		if got := strings.Join(answers, " "); got != c.want {
			t.Errorf("%s: the answers are %q, want %q", name, got, c.want)
		}
	}
}
