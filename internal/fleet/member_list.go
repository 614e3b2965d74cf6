package fleet

import (
	"maps"
	"slices"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/state"
	"ringmain/internal/topology/coordination"
)

// State returns the members as the store last had them, or nil if this proxy only follows. Any goroutine may call it.
func (f *Fleet) State() *api.FleetState {
	if f.files.register == nil {
		return nil
	}
	var files []coordination.MemberFile
	if known := f.files.known.Load(); known != nil {
		files = decodeFiles(*known).Members
	}
	live := f.knownMembers()
	if f.seat.isLimited() && live != nil { // nobody waits for a former member
		files = slices.DeleteFunc(files, func(m coordination.MemberFile) bool { return !slices.Contains(live, m.Incarnation) })
	}
	s := &api.FleetState{StoreAnswers: live != nil, Members: memberList(files, live, f.incarnation, f.coordinatorName(), f.formats.of)}
	if found := f.passwords.found.Load(); found != nil {
		s.PasswordDifferences = *found
	}
	s.MaxMembers, s.Standbys = f.seat.limit, f.census.known().Standbys
	if s.Standby = f.seat.isStandby.Load(); s.Standby {
		s.Standbys = max(s.Standbys, 1)
	}
	return s
}

// Outsiders returns the proxies that the coordinator has found not to follow the plan, for a standby. Any goroutine may call it.
func (f *Fleet) Outsiders() []state.Outsider { return f.census.known().Outsiders }

// memberList describes the latest process of each member. live is as from files.liveAt, own is an incarnation, and coordinator is a
// result of Fleet.name. stated is formats.of.
func memberList(files []coordination.MemberFile, live []string, own, coordinator string, stated func(string) state.Statement) []api.Member {
	byName := map[string]api.Member{}
	for _, file := range files {
		m := api.Member{Name: file.Name, State: api.MemberSilent, Self: file.Incarnation == own,
			Coordinator: strings.HasSuffix(coordinator, "/"+file.Incarnation[:min(8, len(file.Incarnation))])}
		m.Release = stated(file.Incarnation).Release
		switch _, isLive := slices.BinarySearch(live, file.Incarnation); {
		case isLive:
			m.State = api.MemberLive
		case byName[m.Name].State == api.MemberLive:
			continue
		case file.Gone:
			m.State = api.MemberGone
		case live == nil:
			m.State = api.MemberUnknown
		}
		byName[m.Name] = m
	}
	list := slices.AppendSeq([]api.Member{}, maps.Values(byName))
	slices.SortFunc(list, func(a, b api.Member) int { return strings.Compare(a.Name, b.Name) })
	return list
}
