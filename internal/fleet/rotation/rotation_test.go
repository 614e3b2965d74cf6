package rotation

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

// fleet runs members in virtual time, and is their register.
type fleet struct {
	t       *testing.T
	members map[string]*member // by name
	roams   bool
	now     time.Duration

	text          string
	revision      uint64
	loads, starts int
}

type member struct {
	*Comparer
	Own
	isSilent bool // it reports nothing
	shown    string
}

func (f *fleet) Load(context.Context) (string, uint64, error) {
	f.loads++
	return f.text, f.revision, nil
}

func (f *fleet) Swap(_ context.Context, _ uint64, text string) (uint64, bool, error) {
	f.text = text
	f.revision++
	return f.revision, true, nil
}

// startFleet starts the members a, b, c and so on, each with a password and perhaps a previous one, as in "new old".
func startFleet(t *testing.T, roams bool, passwords ...string) *fleet {
	f := &fleet{t: t, members: map[string]*member{}, roams: roams}
	for i, p := range passwords {
		f.start(string(rune('a'+i)), p)
	}
	f.pass(2 * calmInterval)
	return f
}

func (f *fleet) start(name, passwords string) {
	f.starts++
	f.members[name] = &member{Comparer: NewComparer(f, fmt.Sprint("process", f.starts))}
	f.reload(name, passwords)
}

func (f *fleet) reload(name, passwords string) {
	password, previous, _ := strings.Cut(passwords, " ")
	f.members[name].Logins = []Login{{Name: "account default", Password: password, Previous: previous, Roams: f.roams}}
}

// pass lets time pass, and reports whether any member has warned meanwhile.
func (f *fleet) pass(d time.Duration) (hasWarned bool) {
	live := map[string]string{}
	for name, m := range f.members {
		live[m.incarnation] = name
	}
	for end := f.now + d; f.now < end; f.now += Interval {
		for _, name := range slices.Sorted(maps.Keys(f.members)) {
			m := f.members[name]
			if m.isSilent {
				continue
			}
			var shown []string
			for _, d := range m.Step(f.t.Context(), m.Own, live, f.now) {
				shown = append(shown, d.Member+" "+d.Kind+map[bool]string{true: "!"}[d.Missed])
				hasWarned = hasWarned || d.Missed
			}
			m.shown = strings.Join(shown, ", ")
		}
	}
	return hasWarned
}

// expect checks what all members show after some time. A warning ends with an exclamation mark.
func (f *fleet) expect(after time.Duration, want string) {
	f.t.Helper()
	f.pass(after)
	for name, m := range f.members {
		if m.shown != want {
			f.t.Errorf("%s shows %q, want %q", name, m.shown, want)
		}
	}
}

func TestMemberThatWasAwayIsNamedByAll(t *testing.T) {
	for name, c := range map[string]struct{ before, after, want string }{
		"the first step":  {"old", "new old", "c lacks!"},
		"the last step":   {"new old", "new", "c keeps"},
		"all steps":       {"old", "new", "c lacks!"},
		"a second change": {"new old", "newer new", "c lacks!"},
		"a swap":          {"old new", "new old", ""},
	} {
		for _, restarts := range []bool{true, false} {
			t.Run(fmt.Sprint(name, restarts), func(t *testing.T) {
				f := startFleet(t, false, c.before, c.before, c.before)
				frozen := f.members["c"]
				delete(f.members, "c")
				f.start("a", c.after)
				f.reload("b", c.after)
				f.expect(calmInterval, "")
				if f.members["c"] = frozen; restarts {
					f.start("c", c.before)
				}
				f.expect(4*time.Second, c.want)
				f.reload("c", c.after)
				f.expect(2*Interval, "")
			})
		}
	}
}

func TestRollingRotationIsNoWarning(t *testing.T) {
	for _, steps := range [][]string{{"new old", "new new"}, {"old new", "new old", "new"}} {
		for _, apply := range []func(*fleet, string, string){(*fleet).reload, (*fleet).start} {
			f := startFleet(t, true, "old", "old", "old")
			for _, step := range steps {
				for _, name := range []string{"b", "c", "a"} {
					if apply(f, name, step); f.pass(time.Minute) {
						t.Errorf("a warning after %s has got %q", name, step)
					}
				}
				f.expect(0, "")
			}
		}
	}
}

func TestSkippedMemberIsNamedInTheEnd(t *testing.T) {
	f := startFleet(t, false, "old", "old")
	f.reload("a", "new old")
	f.expect(calmInterval, "")
	f.expect(2*noticeTime, "b lacks")
	f.expect(stepTime, "b lacks!")
}

func TestMissedStepStaysAWarningWhileTheOthersRestart(t *testing.T) {
	f := startFleet(t, false, "new old", "new old")
	f.start("c", "old")
	f.expect(calmInterval, "c lacks!")
	for _, name := range []string{"a", "b"} {
		f.start(name, "new old")
		f.expect(2*calmInterval, "c lacks!")
	}
	f.reload("a", "old")
	f.reload("b", "old")
	f.expect(2*calmInterval, "")
	if f.reload("a", "newer old"); f.pass(time.Minute) {
		t.Error("the first step of the next rotation is a warning")
	}
}

func TestMemberWithoutTheComingPasswordIsNamedBesideTheMajority(t *testing.T) {
	f := startFleet(t, false, "old new", "old new")
	f.start("c", "old")
	f.expect(2*noticeTime, "a keeps, b keeps, c lacks")
	f.expect(stepTime, "a keeps!, b keeps!, c lacks!")
}

func TestMembersMayDifferUnlessTheyShareClients(t *testing.T) {
	startFleet(t, false, "shop", "shop", "mail", "mail").expect(2*stepTime, "")
	startFleet(t, true, "shop", "shop", "mail").expect(0, "c lacks!")
	startFleet(t, true, "shop", "mail").expect(0, "a lacks!, b lacks!")
}

func TestMemberIsNamedIfServersRejectItAlone(t *testing.T) {
	f := startFleet(t, false, "x", "x")
	f.members["b"].IsRejected = true
	f.expect(2*calmInterval, "b rejected!")
	f.members["a"].IsRejected = true
	f.expect(calmInterval, "")
}

func TestIdleFleetOnlyReadsNowAndThen(t *testing.T) {
	f := startFleet(t, true, slices.Repeat([]string{"same"}, maxMembers+2)...)
	f.start("z", "other")
	f.members["z"].isSilent = true
	f.pass(2 * calmInterval)
	revision, loads := f.revision, f.loads
	f.expect(4*calmInterval, "")
	if f.revision != revision || f.loads-loads > 4*len(f.members) {
		t.Errorf("%d writes and %d reads", f.revision-revision, f.loads-loads)
	}
}

func TestDamagedRecordIsReplaced(t *testing.T) {
	for _, text := range []string{"", "null", "[", `{"members": {"process2": {"offers": {"account default": {"blinded": ["AAAA", "?"]}}}, "process3": null}}`} {
		f := startFleet(t, true, "new", "new", "old")
		f.text = text
		f.expect(2*calmInterval, "c lacks!")
	}
}

func TestNothingInTheStoreFollowsFromAPasswordAlone(t *testing.T) {
	first, second := startFleet(t, true, "guessable", "guessable"), startFleet(t, true, "guessable", "guessable")
	e := decode(first.text, first.members["a"].live).Members["process1"]
	values := []string{"guessable", e.Offers["account default"].Blinded[0]}
	for id, a := range e.Answers {
		values = append(values, id, a["account default"][0])
	}
	for _, value := range values {
		if strings.Contains(second.text, value) {
			t.Errorf("another fleet with this password stores %q, too", value)
		}
	}
}
