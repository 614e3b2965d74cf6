package coordination

import (
	"cmp"
	"hash/fnv"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/state"
)

// Standbys write nothing to the store, but their files count like those of members. So each proxy with topology.max_members shows a
// FileTag in the name of its connections for the plan, where a census finds it.

// Origin says how a process has come by the list in its file.
type Origin string

// The values of Origin.
const (
	StartedWith Origin = "s"
	ReloadedTo  Origin = "r"
	// WasStanding replaces the others once the process has seen its list in Files.Standing. If the fleet moves on, it is a straggler.
	WasStanding Origin = "w"
)

// FileTag describes the file of one process.
type FileTag struct {
	// Process is from ShortName, List is a state.Fingerprint, and KeepData is from KeepDigest.
	Process, List, KeepData string
	Origin                  Origin
	// Host is where a server sees the process. It is not part of Word.
	Host string
}

// Name names the process for operators.
func (t FileTag) Name() string { return t.Host + "/" + t.Process }

// Word returns the tag as a word to append to the name of a connection.
func (t FileTag) Word() string {
	return peers.Words{File: &peers.File{Process: t.Process, List: t.List, KeepData: t.KeepData, Origin: string(t.Origin)}}.String()
}

// ShortName returns the part of an incarnation that identifies it in a FileTag.
func ShortName(incarnation string) string { return incarnation[:min(12, len(incarnation))] }

// KeepDigest returns a hash of moves.keep_data, or "" if that is empty.
func KeepDigest(addresses state.Addresses) string {
	if addresses == "" {
		return ""
	}
	h := fnv.New64a()
	_, _ = h.Write([]byte(addresses)) // cannot fail
	return strconv.FormatUint(h.Sum64(), 16)
}

// maxTagIdle limits the field idle of a connection whose tag counts, in seconds. So a frozen standby is missing, like a frozen member.
const maxTagIdle = 3

// TagsIn returns one tag for each process in some replies to CLIENT LIST, sorted by process.
func TagsIn(clientLists ...string) (tags []FileTag) {
	for _, list := range clientLists {
		for _, conn := range peers.ConnsIn(list) {
			if tag, ok := tagOf(conn); ok && conn.Idle <= maxTagIdle {
				tags = append(tags, tag)
			}
		}
	}
	slices.SortStableFunc(tags, func(a, b FileTag) int { return strings.Compare(a.Process, b.Process) })
	return slices.CompactFunc(tags, func(a, b FileTag) bool { return a.Process == b.Process })
}

func tagOf(conn peers.Conn) (tag FileTag, ok bool) {
	f := conn.Words.File
	if f == nil {
		return FileTag{}, false
	}
	host, _, _ := net.SplitHostPort(conn.Address) // a socket has none
	return FileTag{Process: f.Process, List: f.List, KeepData: f.KeepData, Origin: Origin(f.Origin), Host: cmp.Or(host, conn.Address)}, true
}

// Census is what a proxy knows about the whole fleet, besides Files. The zero value is a current census of a fleet without standbys.
type Census struct {
	// Tags may include those of members. Age is the time since the servers were asked for them.
	Tags []FileTag
	Age  time.Duration
	// Limited is set with topology.max_members. Seats then change hands, so missing members say nothing about missing proxies.
	// Size takes their place: the usual number of members and standbys, or 0 if that is unknown.
	Limited bool
	Size    int
}

// Standbys returns the tags of the processes that are not in live, which has the incarnations of the live members.
func (c Census) Standbys(live []string) []FileTag {
	return slices.DeleteFunc(slices.Clone(c.Tags), func(t FileTag) bool {
		return slices.ContainsFunc(live, func(incarnation string) bool { return ShortName(incarnation) == t.Process })
	})
}

// Backs reports whether a change of the files is deliberate. changed is the number of proxies that have it, without stragglers, and
// edited is set if one of them had another file before. A few new proxies look the same whether their file is new or old.
func (c Census) Backs(changed int, edited bool) bool {
	if c.Size == 0 {
		return edited || changed >= 2
	}
	return edited || 2*changed > c.Size
}

// EnterOrigin corrects the entry of a process that has just become a member. Taking a seat is no change of its file.
func (f *Files) EnterOrigin(incarnation string, origin Origin) {
	switch m := &f.Members[f.index(incarnation)]; origin {
	case WasStanding:
		m.Joined, m.Edited = false, false
	case ReloadedTo:
		m.Joined, m.Edited = false, true
	}
}

// LacksKeepDataOf reports whether a standby may have servers in moves.keep_data that the members would empty.
func (f *Files) LacksKeepDataOf(standby FileTag) bool {
	return standby.KeepData != "" && standby.KeepData != KeepDigest(f.KeepData())
}

// judgeStandbys is the part of Judge for standbys. It returns the names of those that the list must wait for, and else the parameters
// of Backs.
func (f *Files) judgeStandbys(list string, standbys []FileTag) (awaited []string, changed int, edited bool) {
	for _, t := range standbys {
		switch {
		case t.List != list, f.LacksKeepDataOf(t):
			awaited = append(awaited, t.Name())
		case t.Origin != WasStanding:
			changed++
			edited = edited || t.Origin == ReloadedTo
		}
	}
	return awaited, changed, edited
}

// growAfter outlasts the time in which a killed member seems to live beside its replacement.
const growAfter = 5 * time.Second

// reviewSize lets Census.Size follow the number of proxies while some have a standing list. So stragglers that are left alone never
// become the whole fleet. lasts reports whether a condition has held in all reviews for some time.
func (f *Files) reviewSize(live []string, lasts func(condition string, d time.Duration) bool) {
	var lists []string
	for _, incarnation := range live {
		if i := f.index(incarnation); i >= 0 {
			lists = append(lists, f.Members[i].List)
		}
	}
	for _, t := range f.Census.Standbys(live) {
		lists = append(lists, t.List)
	}
	all := len(lists)
	standing := len(slices.DeleteFunc(lists, func(list string) bool { return !slices.Contains(f.Standing, list) }))
	grownFor := growAfter
	if len(f.Earlier) > 1 { // old and new proxies overlap in a restart, and their sum would outvote a rollback
		grownFor = GoneAfter
	}
	switch c := &f.Census; {
	case standing > c.Size && (c.Size == 0 || lasts("grown", grownFor)):
		c.Size = standing
	case standing > 0 && all < c.Size && lasts("shrunk", max(GoneAfter, c.Age)):
		c.Size = all
	}
}

// maxFormer limits the entries of former members in a fleet with standbys.
const maxFormer = 8

// forgetFormerMembers keeps the record small while seats change hands. It spares the latest entries, whose members may not be live yet.
func (f *Files) forgetFormerMembers(live []string) {
	former := 0
	for i := len(f.Members) - 1; i >= 0; i-- {
		if slices.Contains(live, f.Members[i].Incarnation) {
			continue
		}
		if former++; f.Members[i].Gone || former > maxFormer {
			f.Members = slices.Delete(f.Members, i, i+1)
		}
	}
}
