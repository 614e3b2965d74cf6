package coordination

import (
	"slices"
	"time"

	"ringmain/internal/move"
	"ringmain/internal/state"
)

// Files is what a fleet knows about the nodes in its members' files, and decides when these become the list of servers. It is
// kept in the store. Lists are named by their Fingerprint. DESIGN.md has the rules.
type Files struct {
	// Version grows with each write, so that members notice when the store has lost data.
	Version uint64 `json:"version"`
	// Members has the latest entry last.
	Members []MemberFile `json:"members"`
	// Standing has the lists that are no edit: the last one that all files agreed on, or else those that the members began with.
	// Earlier has the lists of former files, and those that were in use.
	Standing []string `json:"standing"`
	Earlier  []string `json:"earlier,omitempty"`
	// Until Complete is set, members that began before this record are still expected, and their files count as standing.
	// Expected is the number of members that the fleet had then.
	Complete bool `json:"complete,omitempty"`
	Expected int  `json:"expected,omitempty"`
	// Goal is the agreed list until it is in use.
	Goal *state.Goal `json:"goal,omitempty"`
	// KeepsData is set if the members had moves.keep_data when they agreed on the goal. files_keep.go encodes it.
	KeepsData bool `json:"-"`
	// Move is the status of the coordinator's latest move, and Order what operators want of it.
	Move  *move.Status `json:"move,omitempty"`
	Order *move.Order  `json:"order,omitempty"`
	// Census is not stored with the rest. Judge and FileWatch.Review need it, and the latter updates its Size.
	Census Census `json:"-"`
}

// MemberFile is the list in the file of one process.
type MemberFile struct {
	Incarnation string `json:"incarnation"`
	// Name is for operators, and stays the same when the member restarts in the same place.
	Name string `json:"name"`
	List string `json:"list"`
	// KeepData has its moves.keep_data. files_keep.go encodes it.
	KeepData state.Addresses `json:"-"`
	// Since the files last agreed, the member has either appeared with this list (Joined), or changed to it (Edited).
	Joined bool `json:"joined,omitempty"`
	Edited bool `json:"edited,omitempty"`
	// Gone is set once the member has not been live for GoneAfter.
	Gone bool `json:"gone,omitempty"`
}

const (
	// GoneAfter is how long a member can be missing because of a restart or a hiccup.
	GoneAfter = 30 * time.Second
	// agreeFor is how long an agreement must last. After an outage of the store, members need a moment to show that they are live.
	agreeFor = 2 * time.Second
	// Files forgets the oldest members and lists beyond these limits.
	maxMembers, maxGone, maxLists = 2000, 64, 64
)

// Enter records the list in the file of a member.
func (f *Files) Enter(incarnation, name string, file state.Layout) {
	list := state.Fingerprint(file)
	m, before := MemberFile{List: list, Joined: true}, f.index(incarnation)
	own := before >= 0
	if own && f.Members[before].List == list {
		return
	}
	if !own {
		before = f.latest(name)
	}
	switch {
	case before >= 0 && f.Members[before].List == list:
		m = f.Members[before]
	case before >= 0:
		m.Joined, m.Edited = false, true
	case !f.Complete:
		m.Joined, f.Standing = false, remember(f.Standing, list)
	}
	if own {
		f.Members = slices.Delete(f.Members, before, before+1)
	}
	m.Incarnation, m.Name, m.Gone = incarnation, name, false
	f.Members = append(f.Members[max(0, len(f.Members)+1-maxMembers):], m)
}

// Has reports whether a process has entered its file.
func (f *Files) Has(incarnation string) bool { return f.index(incarnation) >= 0 }

func (f *Files) index(incarnation string) int {
	return slices.IndexFunc(f.Members, func(m MemberFile) bool { return m.Incarnation == incarnation })
}

// latest returns the index of the latest process with a name, or -1.
func (f *Files) latest(name string) int {
	for i, m := range slices.Backward(f.Members) {
		if m.Name == name {
			return i
		}
	}
	return -1
}

func remember(lists []string, list string) []string {
	if slices.Contains(lists, list) {
		return lists
	}
	return append(lists[max(0, len(lists)+1-maxLists):], list)
}

// Verdict says whether a list in a file takes effect.
type Verdict uint8

// The results of Files.Judge.
const (
	NoEdit        Verdict = iota // the files had this list already
	AwaitsFiles                  // live members have other lists, or do not tell theirs
	AwaitsMissing                // members with other lists may only be missing for a moment
	OldFile                      // the fleet has left this list behind, and nothing shows that an operator wants it back
	Agreed
	AwaitsKeepData // live members have the list, but lack addresses that others have in moves.keep_data
	AwaitsStandbys // live members have the list, but standbys have other files
)

// Judge decides about the list in the file of a live member. live has the incarnations of all live members, and used is the list
// in use. awaited has the names of the members to wait for, and "" for each one whose name is unknown.
func (f *Files) Judge(file, used state.Layout, live []string) (v Verdict, awaited []string) {
	list := state.Fingerprint(file)
	inUse := list == state.Fingerprint(used) && f.Goal == nil
	// A stored fleet can have begun without the further databases in its files.
	lacksDatabases := f.Goal == nil && file.Databases != 0 && state.Fingerprint(file.WithDatabases(0)) == state.Fingerprint(used)
	if slices.Contains(f.Standing, list) && !lacksDatabases && (!inUse || len(f.Standing) == 1) {
		return NoEdit, nil
	}
	changed, edited := 0, false
	for _, incarnation := range live {
		switch i := f.index(incarnation); {
		case i < 0:
			awaited = append(awaited, "")
		case f.Members[i].List != list:
			awaited = append(awaited, f.Members[i].Name)
		case f.latest(f.Members[i].Name) != i: // a new process is taking over, and speaks for the member
		case f.Members[i].Joined || f.Members[i].Edited:
			changed, edited = changed+1, edited || f.Members[i].Edited
		}
	}
	if len(awaited) > 0 {
		return AwaitsFiles, awaited
	}
	if lacking := f.WithoutKeepData(live); len(lacking) > 0 && list != state.Fingerprint(used) {
		return AwaitsKeepData, lacking
	}
	standbys := f.Census.Standbys(live)
	awaited, changedStandbys, editedStandby := f.judgeStandbys(list, standbys)
	if len(awaited) > 0 {
		return AwaitsStandbys, awaited
	}
	changed += changedStandbys
	for i, m := range f.Members {
		if !m.Gone && m.List != list && f.latest(m.Name) == i {
			awaited = append(awaited, m.Name)
		}
	}
	isWhole := len(awaited) == 0 || changed >= max(2, len(awaited))
	if f.Census.Size > 0 {
		isWhole, awaited = len(live)+len(standbys) >= f.Census.Size, nil
	}
	deliberate := f.Census.Backs(changed, edited || editedStandby)
	back := !inUse && slices.Contains(f.Earlier, list) && !slices.Contains(f.Standing, list)
	switch {
	case back && !deliberate:
		return OldFile, nil
	case !f.Complete:
		return AwaitsMissing, awaited
	case isWhole, deliberate && !back:
		return Agreed, nil
	}
	return AwaitsMissing, awaited
}

// FileWatch has the coordinator's timers for Files. The zero value is ready for use, by one goroutine. Replace it with the zero
// value whenever the live members are unknown.
type FileWatch struct {
	since map[string]time.Duration // when each condition began to hold
}

// Review updates f with what the coordinator sees at the time now. Once the members agree on file, the list in the coordinator's
// own file, Review makes it the Goal. The other parameters are those of Judge.
func (w *FileWatch) Review(f *Files, file, used state.Layout, live []string, now time.Duration) {
	before := w.since
	w.since = map[string]time.Duration{}
	lasts := func(condition string, d time.Duration) bool {
		since, held := before[condition]
		if !held {
			since = now
		}
		w.since[condition] = since
		return now-since >= d
	}
	var kept []MemberFile
	gone := 0
	for i, m := range slices.Backward(f.Members) {
		isLive := slices.Contains(live, m.Incarnation)
		if m.Gone = !isLive && (m.Gone || lasts("missing "+m.Incarnation, GoneAfter)); m.Gone {
			gone++
		}
		if !m.Gone || f.latest(m.Name) == i && gone <= maxGone {
			kept = append(kept, m)
		}
	}
	slices.Reverse(kept)
	f.Members, f.Earlier = kept, remember(f.Earlier, state.Fingerprint(used))
	if !f.Complete && !slices.ContainsFunc(live, func(incarnation string) bool { return !f.Has(incarnation) }) {
		f.Complete = len(live) >= f.Expected || lasts("too few", GoneAfter)
	}
	if f.Census.Limited {
		f.forgetFormerMembers(live)
		f.reviewSize(live, lasts)
	}
	v, _ := f.Judge(file, used, live)
	if v == AwaitsMissing && f.Complete && f.Census.Size > 0 && lasts("fewer with "+state.Fingerprint(file), GoneAfter) {
		v = Agreed
	}
	// A census from before the agreement may lack a standby with another list.
	if v == Agreed && lasts("agreed "+state.Fingerprint(file), max(agreeFor, f.Census.Age)) {
		f.agree(file, used)
		if f.Census.Limited {
			f.Census.Size = len(live) + len(f.Census.Standbys(live))
		}
	}
}

// agree makes a list the standing one, and all other lists of files earlier ones.
func (f *Files) agree(file, used state.Layout) {
	for _, list := range f.Standing {
		f.Earlier = remember(f.Earlier, list)
	}
	for i := range f.Members {
		m := &f.Members[i]
		m.Joined, m.Edited, f.Earlier = false, false, remember(f.Earlier, m.List)
	}
	f.Standing, f.Goal = []string{state.Fingerprint(file)}, nil
	if state.Fingerprint(file) != state.Fingerprint(used) {
		f.Goal = &state.Goal{From: state.WithKeys(used.Servers), To: file.Servers, Hashing: file.Hashing}
		f.KeepsData = f.KeepData() != ""
	}
}
