package coordination

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/peers"
)

func taggedConn(tag FileTag, idle int) string {
	return fmt.Sprintf("id=1 addr=%s:5000 name=%s,2%s,later idle=%d\n", tag.Host, peers.PlansName, tag.Word(), idle)
}

func TestCensusFindsEachRunningProcessOnce(t *testing.T) {
	a := FileTag{Process: "a", List: "1", Origin: StartedWith, Host: "10.0.0.1"}
	b := FileTag{Process: "b", List: "2", KeepData: "3", Origin: ReloadedTo, Host: "10.0.0.2"}
	frozen := taggedConn(FileTag{Process: "frozen"}, maxTagIdle+1)
	const others = "id=2 name=application,file.c.1..s\nid=3 name=ringmain-follower:format-3,file.d\n"
	if got := TagsIn(taggedConn(b, 0)+frozen, others+taggedConn(a, 1)+taggedConn(b, 0)); !slices.Equal(got, []FileTag{a, b}) {
		t.Errorf("the census has %v", got)
	}
}

func FuzzTagsIn(f *testing.F) {
	f.Add(taggedConn(FileTag{Process: "a", List: "1", Origin: WasStanding, Host: "10.0.0.1"}, 0))
	f.Fuzz(func(t *testing.T, list string) {
		for _, tag := range TagsIn(list) {
			if !strings.Contains(list, tag.Word()[1:]) {
				t.Errorf("%q is made up", tag.Word())
			}
		}
	})
}

func TestEditNeedsACensusFromAfterTheAgreement(t *testing.T) {
	d := newDeployment("abc")
	d.mutate = func(f *Files) { f.Census.Age = d.now }
	if d.play(afterEdit + "wait 60"); d.used != "abc" {
		t.Error("an old census is enough")
	}
	d.mutate = func(f *Files) { f.Census.Age = time.Second }
	if d.play("wait 1"); d.used != "abcd" {
		t.Error("a new census is not enough")
	}
}

func TestRecordStaysSmallWhileCoordinatorsKeepChanging(t *testing.T) {
	d := newDeployment("abc")
	d.files.Census.Limited = true
	for i := range 50 {
		d.play(fmt.Sprintf("start %d abc, stop %d, elect", i+1, i))
	}
	if len(d.files.Members) > 1+maxFormer {
		t.Errorf("the record has %d members", len(d.files.Members))
	}
}
