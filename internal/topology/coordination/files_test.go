package coordination

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/testkit/tier"
)

// listNamed returns a list with a server for each letter.
func listNamed(letters string) (list []state.Listed) {
	for _, letter := range letters {
		list = append(list, state.Listed{Name: string(letter), Address: "at-" + string(letter), Weight: 1})
	}
	return list
}

// deployment is a fleet that consists only of its members' files. A goal is reached at once.
type deployment struct {
	files   Files
	watch   FileWatch
	now     time.Duration
	used    string
	live    map[string]*deployed // by name
	started int
	history []string     // of used
	mutate  func(*Files) // breaks a rule after each event, or is nil
}

type deployed struct {
	incarnation, file string
	released          bool // it runs cd8b19c4, which does not tell its file
}

func newDeployment(used string) *deployment {
	return &deployment{used: used, live: map[string]*deployed{}}
}

// play executes commands, separated by commas:
//
//	start NAME LIST     starts or restarts a member; "release" starts one of an earlier release
//	reload NAME LIST
//	stop NAME
//	servers LIST        ringmain servers changes the list
//	wait SECONDS        each other command is followed by one second
//	elect               another member becomes the coordinator
func (d *deployment) play(commands string) {
	for command := range strings.SplitSeq(commands, ",") {
		words, seconds := strings.Fields(command), 1
		switch words[0] {
		case "start", "release":
			if d.files.Members == nil {
				d.files.Expected = len(d.live)
			}
			d.started++
			d.live[words[1]] = &deployed{fmt.Sprint("process", d.started), words[2], words[0] == "release"}
		case "reload":
			d.live[words[1]].file = words[2]
		case "stop":
			delete(d.live, words[1])
		case "servers":
			d.used = words[1]
		case "elect":
			d.watch = FileWatch{}
		case "wait":
			seconds, _ = strconv.Atoi(words[1])
		}
		for range seconds {
			d.tick()
		}
	}
}

func (d *deployment) incarnations() (live []string) {
	for _, name := range slices.Sorted(maps.Keys(d.live)) {
		live = append(live, d.live[name].incarnation)
	}
	return live
}

func (d *deployment) tick() {
	d.now += time.Second
	var coordinator *deployed
	for _, name := range slices.Sorted(maps.Keys(d.live)) {
		if m := d.live[name]; !m.released {
			d.files.Enter(m.incarnation, name, layoutNamed(m.file))
			coordinator = m
		}
	}
	if coordinator == nil {
		d.watch = FileWatch{}
		return
	}
	if d.mutate != nil {
		d.mutate(&d.files)
	}
	d.watch.Review(&d.files, layoutNamed(coordinator.file), layoutNamed(d.used), d.incarnations(), d.now)
	if d.files.Goal != nil {
		d.used, d.files.Goal = coordinator.file, nil
		d.history = append(d.history, d.used)
	}
}

const (
	threeMembers = "start A abc, start B abc, start C abc, "
	afterEdit    = threeMembers + "reload A abcd, reload B abcd, reload C abcd, wait 3, "
	threeOfOld   = "release A abc, release B abc, release C abc, servers abcd, "
)

// fileStories has deployments that begin with the list abc, and the lists that their files bring into use.
var fileStories = map[string]struct{ commands, want string }{
	"reloads":                                    {afterEdit + "wait 1", "abcd"},
	"restarts":                                   {threeMembers + "start A abd, start B abd, start C abd, wait 3", "abd"},
	"new pods":                                   {threeMembers + "start D abd, stop A, start E abd, stop B, start F abd, stop C, wait 3", "abd"},
	"one file is not edited":                     {threeMembers + "reload A abd, start B abd, wait 99", ""},
	"the files differ":                           {threeMembers + "reload A abd, reload B abd, reload C abe, wait 99", ""},
	"only the order differs":                     {threeMembers + "reload A cba, reload B cba, reload C cba, wait 99", ""},
	"dead members do not count":                  {threeMembers + "stop B, stop C, start A abd, wait 3", "abd"},
	"a member is late for a moment":              {threeMembers + "reload A abd, reload B abd, stop C, start C abc, wait 99", ""},
	"another coordinator":                        {threeMembers + "reload A abd, reload B abd, reload C abd, elect, wait 3", "abd"},
	"the only pod is replaced":                   {"start A abc, start B abd, stop A, wait 35", "abd"},
	"one new pod is alone for a moment":          {threeMembers + "start D abd, stop A, stop B, stop C, wait 20, start A abc, wait 99", ""},
	"back by reloads":                            {afterEdit + "reload A abc, reload B abc, reload C abc, wait 3", "abcd abc"},
	"back by restarts":                           {afterEdit + "start A abc, start B abc, start C abc, wait 3", "abcd abc"},
	"back by new pods":                           {afterEdit + "start D abc, stop A, start E abc, stop B, start F abc, stop C, wait 3", "abcd abc"},
	"the only member goes back":                  {"start A abc, start A abd, wait 3, start A abc, wait 3", "abd abc"},
	"back with a member that never changed":      {"start A abc, start B abc, stop B, reload A abd, wait 3, start B abc, reload A abc, wait 3", "abd abc"},
	"an old file":                                {afterEdit + "start C abc, wait 99", "abcd"},
	"an old file is alone for a moment":          {afterEdit + "start C abc, stop A, stop B, wait 20, start A abcd, wait 99", "abcd"},
	"an old pod is alone":                        {afterEdit + "stop A, stop B, stop C, start D abc, wait 99", "abcd"},
	"two old pods are alone for a moment":        {afterEdit + "start D abc, start E abc, stop A, stop B, stop C, wait 20, start A abcd, wait 99", "abcd"},
	"members that missed the edit are alone":     {threeMembers + "stop B, stop C, reload A abd, wait 99, start B abc, start C abc, stop A, wait 99", "abd"},
	"an abandoned edit is alone":                 {threeMembers + "reload C abe, stop C, reload A abd, reload B abd, wait 3, start C abe, stop A, stop B, wait 99", "abd"},
	"outdated files":                             {threeMembers + "servers abcd, wait 99, start A abc, start B abc, reload C abc, wait 99", ""},
	"outdated files in new pods":                 {threeMembers + "servers abcd, start D abc, start E abc, stop A, stop B, stop C, wait 99", ""},
	"outdated files are updated":                 {threeMembers + "servers abcd, reload A abcd, reload B abcd, reload C abcd, wait 99", ""},
	"outdated files are updated and edited":      {threeMembers + "servers abcd, reload A abcd, reload B abcd, reload C abcd, wait 3, start A abc, start B abc, start C abc, wait 3", "abc"},
	"outdated files are edited":                  {threeMembers + "servers abcd, reload A abe, reload B abe, reload C abe, wait 3", "abe"},
	"an edit is overruled":                       {afterEdit + "servers abc, wait 99, start A abcd, wait 99", "abcd"},
	"an upgrade":                                 {threeOfOld + "start A abc, start B abc, start C abc, wait 99, start A abc, start B abc, start C abc, wait 99", ""},
	"an upgrade with different outdated files":   {threeOfOld + "start A abcd, start B abcd, stop C, wait 20, start C abx, stop A, stop B, wait 99", ""},
	"an upgrade by new pods":                     {threeOfOld + "start D abx, stop A, start E aby, stop B, start F aby, stop C, wait 9, stop D, wait 99", ""},
	"an edit after an upgrade":                   {threeOfOld + "start A abc, start B abx, start C abc, start D abe, start E abe, stop A, stop B, stop C, wait 3", "abe"},
	"an edit waits for the end of an upgrade":    {threeOfOld + "start A abc, start B abc, reload A abe, reload B abe, wait 99", ""},
	"an edit after a member has missed upgrades": {threeOfOld + "start A abc, start B abc, stop C, reload A abe, reload B abe, wait 35", "abe"},
}

func (d *deployment) broughtIntoUse(commands string) string {
	d.play(commands)
	return strings.Join(d.history, " ")
}

func TestListTakesEffectWhenAllLiveFilesHaveChangedToIt(t *testing.T) {
	for name, story := range fileStories {
		if got := newDeployment("abc").broughtIntoUse(story.commands); got != story.want {
			t.Errorf("%s: the files brought %q into use, want %q", name, got, story.want)
		}
	}
}

func TestEveryMutantOfFilesChangesTheListWrongly(t *testing.T) {
	each := func(edit func(*MemberFile)) func(*Files) {
		return func(f *Files) {
			for i := range f.Members {
				edit(&f.Members[i])
			}
		}
	}
	for story, mutate := range map[string]func(*Files){
		"outdated files in new pods":               func(f *Files) { f.Standing = nil },
		"an old pod is alone":                      func(f *Files) { f.Earlier = nil },
		"an upgrade with different outdated files": func(f *Files) { f.Expected = 0 },
		"an old file is alone for a moment":        each(func(m *MemberFile) { m.Gone = true }),
		"members that missed the edit are alone":   each(func(m *MemberFile) { m.Joined = true }),
	} {
		d := newDeployment("abc")
		d.mutate = mutate
		if got := d.broughtIntoUse(fileStories[story].commands); got == fileStories[story].want {
			t.Errorf("%s: the mutant is not noticed", story)
		}
	}
}

func TestVerdictNamesTheMembersToWaitFor(t *testing.T) {
	for _, test := range []struct {
		commands, file string
		verdict        Verdict
		awaited        []string
	}{
		{threeMembers + "reload B abd", "abd", AwaitsFiles, []string{"A", "C"}},
		{threeMembers + "reload B abd, reload C abd, release A abd", "abd", AwaitsFiles, []string{""}},
		{afterEdit + "start C abc, stop A, stop B", "abc", AwaitsMissing, []string{"A", "B"}},
	} {
		d := newDeployment("abc")
		d.play(test.commands)
		if v, awaited := d.files.Judge(layoutNamed(test.file), layoutNamed(d.used), d.incarnations()); v != test.verdict || !slices.Equal(awaited, test.awaited) {
			t.Errorf("%s: verdict %d, waits for %q", test.commands, v, awaited)
		}
	}
}

// While a new process takes over, the old one is still live.
func TestTwoProcessesOfOneMemberBringBackNoEarlierList(t *testing.T) {
	d := newDeployment("abc")
	d.play(afterEdit + "stop A, stop B, stop C, start D abc, wait 99")
	d.files.Enter("successor", "D", layoutNamed("abc"))
	if v, _ := d.files.Judge(layoutNamed("abc"), layoutNamed(d.used), append(d.incarnations(), "successor")); v != OldFile {
		t.Errorf("the verdict is %d", v)
	}
}

// Edits, rollbacks and ringmain servers alternate, with reloads, restarts and new pods. In between, all members restart with the
// files that they have, and a pod with a former file is alone for a while.
func TestRandomDeploymentsEndWithTheListThatTheOperatorWants(t *testing.T) {
	lists := []string{"abc", "abcd", "abd", "bcde", "xyz"}
	for i := range uint64(tier.Seeds(200, 20_000)) {
		seed := tier.FirstSeed(t) + i
		r, d := rand.New(rand.NewPCG(seed, 4)), newDeployment("abc")
		names, file, want, former := []string{"A", "B", "C", "D"}[:2+r.IntN(3)], "abc", "abc", []string{"abc"}
		var played []string
		play := func(format string, args ...any) {
			played = append(played, fmt.Sprintf(format, args...))
			d.play(played[len(played)-1])
		}
		for _, name := range names {
			play("start %s abc", name)
		}
		roll := func() {
			for i, name := range names {
				if r.IntN(8) == 0 {
					play("elect")
				}
				switch r.IntN(3) {
				case 0:
					play("reload %s %s", name, file)
				case 1:
					play("stop %s, start %[1]s %s", name, file)
				default:
					names[i] = fmt.Sprint("pod", d.started)
					play("start %s %s, stop %s", names[i], file, name)
				}
			}
		}
		for range 12 {
			changes, next := len(d.history), lists[r.IntN(len(lists))]
			switch r.IntN(4) {
			case 0:
				play("servers %s", next)
				want = next
			case 1:
				if next != file && next != want {
					changes++
				}
				if next != file {
					file, want, former = next, next, append(former, next)
				}
				roll()
			case 2:
				roll()
			default:
				stray := fmt.Sprint("stray", d.started)
				play("start %s %s", stray, former[r.IntN(len(former))])
				for _, name := range names {
					play("stop %s", name)
				}
				play("wait %d", r.IntN(20))
				for _, name := range names {
					play("start %s %s", name, file)
				}
				play("stop %s", stray)
			}
			if play("wait 35"); d.used != want || len(d.history) != changes {
				t.Fatalf("seed %d: the list is %s after %q, want %s\n%s", seed, d.used, d.history, want, strings.Join(played, ", "))
			}
		}
	}
}

func TestFilesStaySmallWhilePodsComeAndGo(t *testing.T) {
	d := newDeployment("abc")
	d.play("start A abc, start pod0 abc")
	for i := range 300 {
		d.play(fmt.Sprintf("start A ab%c, start pod%d ab%[1]c, stop pod%[3]d, wait 3", 'Ā'+i, i+1, i))
	}
	if text, _ := json.Marshal(d.files); len(text) > 10<<10 || len(d.history) != 300 {
		t.Errorf("%d bytes after %d changes", len(text), len(d.history))
	}
}

func layoutNamed(names string) state.Layout { return state.Layout{Servers: listNamed(names)} }
