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

func TestGroupsOfAnEmptyStreamAreStillDestroyedBeforeTheyAreRenewed(t *testing.T) {
	it := item{key: "s", to: &party{link: &link{}}}
	it.writes = [][]string{{"XGROUP", "DESTROY", "s", "g"}}
	if it.setLastID(nil); it.writes[0][1] != "DESTROY" || it.writes[0][3] != "g" {
		t.Errorf("the writes are %q", it.writes)
	}
}
