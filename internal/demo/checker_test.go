package demo

import "testing"

func TestCheckTellsCorrectRepliesFromLossesAndWrongOnes(t *testing.T) {
	for name, c := range map[string]struct {
		reply any
		want  finding
	}{
		"the acknowledged write":    {"k version 2", correct},
		"the write without a reply": {"k version 3", correct},
		"an earlier write":          {"k version 1", lostWrite},
		"no value":                  {nil, lostWrite},
		"a write that was not sent": {"k version 4", wrongReply},
		"another key's value":       {"j version 2", wrongReply},
		"the reply to a write":      {"OK", wrongReply},
		"an empty value":            {"", wrongReply},
		"a number":                  {int64(2), wrongReply},
	} {
		k := key{name: "k", known: 2, sent: 3}
		if got := k.check(c.reply); got != c.want {
			t.Errorf("%s is finding %d, want %d", name, got, c.want)
		}
	}
}

func TestWriteWithoutAReplyMustStayOnceItWasRead(t *testing.T) {
	k := key{name: "k"}
	first := k.nextValue()
	k.acknowledge()
	second := k.nextValue()
	for i, step := range []struct {
		reply string
		want  finding
	}{{first, correct}, {second, correct}, {first, lostWrite}, {first, correct}} { // a loss counts once
		if got := k.check(step.reply); got != step.want {
			t.Errorf("read %d is finding %d, want %d", i, got, step.want)
		}
	}
}
