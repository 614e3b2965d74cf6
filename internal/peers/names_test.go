package peers

import (
	"reflect"
	"strings"
	"testing"
)

var (
	someLabel = Label{"11111111", "22222222", "33333333", "4444444455555555", "66666666"}
	someBadge = Badge{{"0f", 9}, {"a1", 7}}
	someWords = Words{Claims: []int{0, 12}, Waits: true, Keeps: []string{"p", "q"}, File: &File{"ab12", "77", "", "w"}}
)

// names has each form, spelled as earlier releases expect it. built is "" if this release does not set the name.
var names = []struct {
	text, built string
	want        Identity
}{
	{"ringmain-ab12", Name("ab12"), Identity{Kind: Plain, Owner: "ab12"}},
	{"ringmain-ab12.3", WithVersion(Name("ab12"), 3), Identity{Kind: Plain, Owner: "ab12"}},
	{"ringmain-ab12.11111111-22222222", Name("ab12") + Label{Group: "11111111", Digest: "22222222"}.String(),
		Identity{Kind: Plain, Owner: "ab12", Label: Label{Group: "11111111", Digest: "22222222"}}},
	{"ringmain-ab12.11111111-22222222---66666666", Name("ab12") + Label{Group: "11111111", Digest: "22222222", Patterns: "66666666"}.String(),
		Identity{Kind: Plain, Owner: "ab12", Label: Label{Group: "11111111", Digest: "22222222", Patterns: "66666666"}}},
	{"ringmain-ab12.11111111-22222222-33333333-4444444455555555-66666666", Name("ab12") + someLabel.String(),
		Identity{Kind: Plain, Owner: "ab12", Label: someLabel}},
	{"ringmain-ab12:0f:9:a1:7", Name("ab12") + someBadge.String(), Identity{Kind: Badged, Owner: "ab12", Badge: someBadge}},
	{"ringmain-ab12@5", DataName("ab12", 5), Identity{Kind: Planned, Owner: "ab12", Moved: 5}},
	{"ringmain-ab12-copier", CopierName("ab12"), Identity{Kind: Copier, Owner: "ab12", Copies: true}},
	{"ringmain-ab12.3-copier", CopierName(IncarnationIn("ringmain-ab12.3")), Identity{Kind: Plain, Owner: "ab12", Copies: true}},
	{"ringmain-control-7", Name(ControlName(7)), Identity{Kind: Control, Owner: "control-7", Term: 7, HasTerm: true}},
	{"ringmain-control-7-copier", CopierName(ControlName(7)), Identity{Kind: Control, Owner: "control-7", Copies: true, Term: 7, HasTerm: true}},
	{"ringmain-follower", ReaderName, Identity{Kind: Reader, Owner: "follower"}},
	{"ringmain-follower-copier", CopierName(FollowerName), Identity{Kind: Copier, Owner: "follower", Copies: true}},
	{"ringmain-notices", NoticesName, Identity{Kind: Notices, Owner: "notices"}},
	{"ringmain-follower:joined", JoinedName, Identity{Kind: Joined, Owner: "follower"}},
	{"ringmain-follower:1,2", "", Identity{Kind: Plans, Owner: "follower", Words: Words{Claims: []int{1, 2}}}},
	{"ringmain-follower:format-3+5+6,0,12,waits,keeps.p,keeps.q,file.ab12.77..w", PlansName + someWords.String(),
		Identity{Kind: Plans, Owner: "follower", Words: someWords}},
	{"backup-of-ringmain", BackupName, Identity{}},
	{"sentinel-1a2b3c4d-cmd", "", Identity{Kind: Sentinel}},

	// Later releases, and invalid names.
	{"ringmain-follower:format-3+5+6+7,new,file.a.b.c.d.e", "", Identity{Kind: Plans, Owner: "follower", Words: Words{File: &File{"a", "b", "c", "d"}}}},
	{"ringmain-follower:-1,99999,file.a.b", "", Identity{Kind: Plans, Owner: "follower"}},
	{"ringmain-ab12.1111-2222", "", Identity{Kind: Plain, Owner: "ab12"}},
	{"ringmain-ab12:0f:0", "", Identity{Kind: Badged, Owner: "ab12"}},
	{"ringmain-ab12" + strings.Repeat(":0f:1", MaxBadgeSteps+1), "", Identity{Kind: Badged, Owner: "ab12"}},
	{"ringmain-ab12@99999999999999999999", "", Identity{Kind: Planned, Owner: "ab12"}},
	{"ringmain-control-x", "", Identity{Kind: Control, Owner: "control-x"}},
	{"ringmain-other@4", "", Identity{Kind: Unknown, Owner: "other", Moved: 4}},
	{"ringmain-", "", Identity{Kind: Unknown}},
	{"app-copier", "", Identity{}},
	{"", "", Identity{}},
}

func TestNamesStayByteForByte(t *testing.T) {
	seen := map[Kind]bool{}
	for _, name := range names {
		if name.built != "" && name.built != name.text {
			t.Errorf("%q is now spelled %q", name.text, name.built)
		}
		if got := Parse(name.text); !reflect.DeepEqual(got, name.want) {
			t.Errorf("%q is read as %+v, want %+v", name.text, got, name.want)
		}
		seen[name.want.Kind] = true
	}
	for _, row := range kinds {
		if !seen[row.kind] {
			t.Errorf("kind %d has no example", row.kind)
		}
	}
}

func TestAClientIsFoundByTheBeginningOfItsName(t *testing.T) {
	for fields, want := range map[string]bool{"name=ringmain-": true, "name=ringmain-1": true, "name=my-ringmain-1": false, "lib-name=ringmain-1": false} {
		if got := Has("id=3 "+fields+"\n", Identity.IsOurs); got != want {
			t.Errorf("%s: got %v", fields, got)
		}
	}
}

func TestOnlyConnectionsThatCanWriteCarryCommands(t *testing.T) {
	for fields, want := range map[string]bool{
		"name=ringmain-ab12": true, "name=ringmain-ab12@1": true, "name=ringmain-ab12-copier": true, "name=ringmain-other": true,
		"name=ringmain-ab12@1 sub=1": false, "name=ringmain-ab12:0f:1": false, "name=ringmain-control-1": false, "name=app": false,
		"name=" + ReaderName: false, "name=" + NoticesName: false, "name=" + JoinedName: false, "name=" + PlansName: false,
	} {
		if got := ConnsIn("id=1 " + fields)[0].CarriesCommands(); got != want {
			t.Errorf("%s: got %v", fields, got)
		}
	}
}

// FuzzParse builds a name from the fields of any other, which must then have the same fields.
func FuzzParse(f *testing.F) {
	for _, name := range names {
		f.Add(name.text)
	}
	f.Fuzz(func(t *testing.T, name string) {
		id := Parse(name)
		if id.IsOurs() != strings.HasPrefix(name, "ringmain-") || id.IsOurs() && !strings.HasPrefix(name, Name(id.Owner)) {
			t.Fatalf("%q is read as %+v", name, id)
		}
		var built string
		switch {
		case strings.Contains(name, CopierSuffix):
			return
		case id.Kind == Plain:
			built = id.Process() + id.Label.String()
		case id.Kind == Badged && id.Badge != nil:
			built = id.Process() + id.Badge.String()
		case id.Kind == Planned:
			built = DataName(id.Owner, id.Moved)
		case id.Kind == Plans:
			built = PlansName + id.Words.String()
		default:
			return
		}
		if again := Parse(built); !reflect.DeepEqual(again, id) {
			t.Errorf("%q is read as %+v, but %q as %+v", name, id, built, again)
		}
	})
}
