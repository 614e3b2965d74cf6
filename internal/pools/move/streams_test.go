package move

import "testing"

func TestRangeOfAStreamContinuesWithTheNextID(t *testing.T) {
	const highest = "18446744073709551615"
	for id, want := range map[string]string{"5-0": "5-1", "5-" + highest: "6-0", highest + "-" + highest: ""} {
		var it item
		if got := it.idAfter(id); got != want || it.refusal != "" {
			t.Errorf("after %s comes %q (%s), want %q", id, got, it.refusal, want)
		}
	}
	for _, id := range []string{"", "5", "5-x", "-1-1", highest + "0-0"} {
		var it item
		if it.idAfter(id); it.refusal == "" {
			t.Errorf("%q is taken for an id", id)
		}
	}
}
