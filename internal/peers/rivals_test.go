package peers

import (
	"slices"
	"testing"
	"time"
)

func TestOnlyAProxyThatKeepsWorkingIsARivalAndOnlyItsAbsenceEndsThat(t *testing.T) {
	const fresh, silent, none = "id=1 name=ringmain-a idle=0 cmd=role\n", "id=1 name=ringmain-a idle=60 cmd=role\n", ""
	type step struct {
		at      time.Duration // in seconds
		list    string
		partial bool
		want    Verdict
	}
	proven := []step{{0, fresh, false, MaybeRival}, {1, fresh, false, MaybeRival}, {2, fresh, false, ActiveRival}}
	for name, steps := range map[string][]step{
		"nobody":          {{0, none, false, NoRival}},
		"a dead server":   {{0, none, true, NoRival}},
		"long dead":       {{0, silent, false, NoRival}},
		"just killed":     {{0, fresh, false, MaybeRival}, {3, "id=1 name=ringmain-a idle=3 cmd=ping\n", false, MaybeRival}, {4, "id=1 name=ringmain-a idle=4 cmd=ping\n", true, NoRival}},
		"passing claims":  {{0, fresh, false, MaybeRival}, {1, none, false, NoRival}, {5, fresh, false, MaybeRival}},
		"not told":        {{0, "id=1 name=ringmain-a\n", false, NoRival}},
		"only receives":   {{0, "id=1 name=ringmain-a idle=0 sub=1 cmd=ping\nid=2 name=ringmain-a idle=0 flags=t cmd=ping\nid=3 name=ringmain-a idle=0 cmd=blpop\n", false, NoRival}},
		"frozen":          append(slices.Clip(proven), step{60, silent, false, SilentRival}, step{600, silent, false, SilentRival}),
		"cut off":         append(slices.Clip(proven), step{60, none, true, SilentRival}, step{600, none, true, SilentRival}),
		"ended":           append(slices.Clip(proven), step{3, none, false, SilentRival}, step{7, none, false, NoRival}, step{8, none, true, NoRival}),
		"upgraded":        append(slices.Clip(proven), step{3, none, false, SilentRival}, step{6, "id=2 name=ringmain-b idle=0 cmd=ping\n", false, SilentRival}, step{8, "id=2 name=ringmain-b idle=0 cmd=ping\n", false, ActiveRival}),
		"a server's back": append(slices.Clip(proven), step{60, none, true, SilentRival}, step{61, none, false, SilentRival}, step{65, none, false, NoRival}),
	} {
		var r Rivals
		for _, s := range steps {
			look := Look{Partial: s.partial, Began: s.at * time.Second, Ended: s.at * time.Second}
			look.Add("n", ConnsIn(s.list), func(Conn) bool { return true })
			if got := r.Judge(look); got != s.want {
				t.Errorf("%s, after %d s: the verdict is %d, want %d", name, s.at, got, s.want)
			}
		}
	}
}

func TestManagersAreFleetsAndOtherSoleProxies(t *testing.T) {
	conns := ConnsIn(`id=1 name=ringmain-a
id=2 name=ringmain-b
id=3 name=ringmain-c
id=4 name=ringmain-c.11111111-22222222
id=5 name=ringmain-d
id=6 name=ringmain-d:abc:1
id=7 name=ringmain-e@3
id=8 name=ringmain-control-2
id=9 name=ringmain-follower
id=10 name=ringmain-f sub=1
id=11 name=application
`)
	manages, got := Managers(conns, "a"), []string{}
	for _, conn := range conns {
		if manages(conn) {
			got = append(got, conn.ID)
		}
	}
	if want := []string{"2", "7", "8"}; !slices.Equal(got, want) {
		t.Errorf("the connections are %v, want %v", got, want)
	}
}
