package sidecarcheck

import (
	"errors"
	"testing"
)

func TestTrafficMustMatchTheReplies(t *testing.T) {
	set, setNX, refusal := []string{"SET", "k", "v"}, []string{"SET", "k", "v", "NX"}, errors.New("CLUSTERDOWN it is down")
	for _, test := range []struct {
		name           string
		command, part  []string
		sent, executed int
		reply          any
		want           error
		counts         Counts
	}{
		{"a write is executed", set, set, 1, 1, "OK", nil, Counts{}},
		{"a plain write is forgotten", set, set, 1, 0, "OK", nil, Counts{Forgotten: 1}},
		{"a condition is answered without a server", setNX, setNX, 1, 0, "OK", ErrWrongReply, Counts{}},
		{"a refused write is executed", set, set, 1, 1, refusal, ErrWrongReply, Counts{}},
		{"a part of MSET is sent twice", []string{"MSET", "j", "u", "k", "v"}, set, 2, 0, ErrLost, ErrSentTwice, Counts{}},
		{"a part of DEL is sent twice", []string{"DEL", "j", "k"}, []string{"DEL", "k"}, 2, 0, ErrLost, ErrSentTwice, Counts{}},
		{"a read is sent twice", []string{"GET", "k"}, []string{"GET", "k"}, 2, 1, nil, nil, Counts{Repeated: 1}},
	} {
		a := New(Options{SeesServers: true})
		answered := a.ask(test.command, isPlainWrite(test.command))
		for range test.sent {
			a.Sent(test.part)
		}
		for range test.executed {
			a.Executed(test.part)
		}
		if answered(test.reply); !errors.Is(a.Check(), test.want) || a.Counts() != test.counts {
			t.Errorf("%s: %v, %+v", test.name, a.Check(), a.Counts())
		}
	}
}

func TestOnlyTheKeyOfAFailedWriteMayBeForgotten(t *testing.T) {
	for reply, want := range map[any]error{"OK": ErrNeedlessLoss, ErrLost: nil} {
		a := New(Options{SeesServers: true})
		a.ask([]string{"SET", "k", "v"}, true)(reply)
		if a.Sent([]string{"UNLINK", "k"}); !errors.Is(a.Check(), want) {
			t.Errorf("after %v: %v", reply, a.Check())
		}
	}
}
