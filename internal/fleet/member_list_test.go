package fleet

import (
	"slices"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/topology/coordination"
)

func TestMemberListHasTheLatestProcessOfEachMember(t *testing.T) {
	files := []coordination.MemberFile{
		{Name: "b", Incarnation: "b1", Gone: true}, {Name: "a", Incarnation: "a1"}, {Name: "b", Incarnation: "b2"},
		{Name: "c", Incarnation: "c1"}, {Name: "d", Incarnation: "d1", Gone: true},
	}
	want := []api.Member{{Name: "a", State: "live", Self: true}, {Name: "b", State: "live", Coordinator: true}, {Name: "c", State: "silent"}, {Name: "d", State: "gone"}}
	if got := memberList(files, []string{"a1", "b2"}, "a1", "host/b2", new(formats).of); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := memberList(files, nil, "a1", "host/b2", new(formats).of); got[1].State != "unknown" {
		t.Errorf("without the store: %v", got)
	}
}
