package state

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"ringmain/router"
)

// Unused is Planned.Down for a server that was never in use. It is a frozen spelling: stored plans have it, and proxies compare with it.
const Unused = "is not in use yet"

func unused(s Listed) Planned {
	return Planned{Listed: s, Down: Unused, Condition: Condition{Code: NotInUseYet}}
}

// SplitNotice returns the run id and the plan in a value of NoticeKey, see PutNotice.
func SplitNotice(notice string) (runID, plan string, ok bool) {
	runID, rest, _ := strings.Cut(notice, " ")
	_, rest, _ = strings.Cut(rest, " ")
	_, plan, ok = strings.Cut(rest, " ")
	return runID, plan, ok
}

// Plan says how the proxies of a fleet use the servers of a pool. Only the coordinator changes the plan. It keeps the plan
// in a store, and writes a copy to each server: the notice. All proxies read the notices.
type Plan struct {
	// Format is the format of the pool, as Encode has stated it. A stored plan may lack it.
	Format int `json:"format,omitempty"`
	// Fleet is a random name that the plan got when it was first stored.
	Fleet string `json:"fleet"`
	// ID is that of the pool. Recorded is the epoch of the markers when the plan was made. A plan of 0.3.0 lacks both.
	ID       string `json:"id,omitempty"`
	Recorded uint64 `json:"recorded,omitempty"`
	// Rosters is as in Declaration.
	Rosters RosterPhase `json:"rosters,omitempty"`
	// Backups is as in Declaration.
	Backups *BackupRecord `json:"backups,omitempty"`
	// Patterns has the fleet's locks and counters. It is nil if the fleet never had any.
	Patterns *Patterns `json:"patterns,omitempty"`
	// KnowsPatterns is set once a coordinator has bound its own patterns, if any. From then on, a pattern that is not binding is new.
	KnowsPatterns bool `json:"knows_patterns,omitempty"`
	// Routes and DeletesOutdated are as in Declaration.
	Routes          RouteHistory `json:"routes,omitempty"`
	DeletesOutdated bool         `json:"deletes_outdated,omitempty"`
	// Epoch grows with each change, Term with each new coordinator.
	Epoch uint64 `json:"epoch"`
	Term  uint64 `json:"term"`
	// Reset is the epoch at which an operator has begun the fleet in place of one whose servers were lost, or 0.
	Reset uint64 `json:"reset,omitempty"`
	// By is the name of the coordinator that stored the plan. Host is the address of its machine, or "" if the address is
	// not known.
	By   string `json:"by"`
	Host string `json:"host,omitempty"`
	// Placement is a hash of Hashing and Refuge. A plan of 0.2.0 has only this hash. It is a frozen spelling, with a suffix
	// while keys are copied or a server is vacated.
	Placement string `json:"placement"`
	// Hashing has the hash settings that all proxies use. Refuge is the database of the notices.
	Hashing *Hashing `json:"hashing,omitempty"`
	Refuge  int      `json:"refuge,omitempty"`
	// Vacated and Anchor are as in Layout. Copies and Intent are as in Declaration.
	Vacated []int       `json:"vacated,omitempty"`
	Anchor  string      `json:"anchor,omitempty"`
	Copies  bool        `json:"copies,omitempty"`
	Intent  *ListChange `json:"intent,omitempty"`
	// Servers says how each server is used. The index of a server is its server slot, see Listed.
	Servers []Planned `json:"servers"`
	// Voters has the servers of which a majority is enough for a permit, or none. While they are being replaced, NextVoters is not nil,
	// and a permit needs a majority of both. See package coordination.
	Voters     Addresses  `json:"voters,omitempty"`
	NextVoters *Addresses `json:"next_voters,omitempty"`
	// StandIns has the run ids of voters whose processes no record names, by address. They confirm the plan, too.
	StandIns map[string]string `json:"stand_ins,omitempty"`
	// Moved is the epoch of the plan that announced the latest move of keys to other servers.
	Moved uint64 `json:"moved,omitempty"`
	// Arrival is nil before the first return with rosters.
	Arrival *Arrival `json:"arrival,omitempty"`
	// Change is the change that is being prepared, or nil.
	Change *Change `json:"change,omitempty"`
}

// FirstPlan returns a plan with this list of servers. None of them is in use yet. Use it for CoordinatorSettings.Last if the
// proxy knows no plan.
func FirstPlan(list []Listed) *Plan {
	p := &Plan{}
	for _, s := range list {
		p.Servers = append(p.Servers, unused(s))
	}
	return p
}

// Change is the first step of a change to the plan: proxies stop using the places that keys will leave, but do not use
// the new places yet.
type Change struct {
	// Server is the server that fails, is drained, or returns. If Server is listChange, the list of servers changes. Then
	// commands wait if the place of their key will change.
	Server int `json:"server"`
	// If a server fails, Down is the reason, as in Planned, and the server's pending commands fail. If a server is drained or
	// returns, Down is "", and commands for this server wait.
	Down string `json:"down,omitempty"`
	// Next says how the servers will be used after the change. It is empty if a server fails. If a server returns, Next already
	// places the server's keys on this server, so commands on these keys wait, too.
	Next []Planned `json:"next,omitempty"`
	// For a change of the list, Hashing, Vacated and Anchor are those of the next plan.
	Hashing *Hashing `json:"hashing,omitempty"`
	Vacated []int    `json:"vacated,omitempty"`
	Anchor  string   `json:"anchor,omitempty"`
}

// AllServers is the Server of a Change that concerns all servers.
const AllServers = -1

// Apply returns what event loops need to follow the plan: the view, how each server is used, and the server whose commands
// wait, or -1 if there is none.
func (p *Plan) Apply(refuge int) (view router.View, uses []Use, held int) {
	servers, held := p.Servers, p.Held()
	uses = make([]Use, len(servers))
	for i, s := range servers {
		uses[i] = s.use()
	}
	switch {
	case p.Change == nil, p.Moves():
	case p.Change.Down != "":
		uses[p.Change.Server].Down = p.Change.Down
	default:
		servers = p.Change.Next
	}
	return viewOf(servers, refuge), uses, held
}

// Layout returns the layout of the plan. own has the hash settings of this proxy, which are those of a plan without any.
func (p *Plan) Layout(own Hashing) Layout {
	return Layout{Hashing: *cmp.Or(p.Hashing, &own), Servers: p.List(), Vacated: p.Vacated, Anchor: p.Anchor}
}

// Next returns the layout and the view after the change of the list that is being prepared. Call it only if Moves is true.
func (p *Plan) Next(own Hashing, refuge int) (Layout, router.View) {
	c := p.Change
	return Layout{Hashing: *cmp.Or(c.Hashing, p.Hashing, &own), Servers: ListOf(c.Next), Vacated: c.Vacated, Anchor: c.Anchor}, viewOf(c.Next, refuge)
}

// Suits reports whether a proxy with these settings can use the plan.
func (p *Plan) Suits(own Hashing, refuge int) bool {
	if p.Format > Format {
		return false
	}
	if p.Hashing == nil {
		return p.Placement == own.Placement(refuge)
	}
	return p.Refuge == refuge
}

// Declare sets the fields that a Declaration has.
func (p *Plan) Declare(d Declaration, refuge int) {
	p.ID = d.ID
	p.Recorded = d.Epoch
	p.Rosters = d.Rosters
	p.Backups = d.Backups
	p.Routes, p.DeletesOutdated = d.Routes, d.DeletesOutdated
	p.Anchor = d.Layout.AnchorName()
	p.Hashing, p.Refuge, p.Vacated, p.Copies, p.Intent = &d.Layout.Hashing, refuge, d.Layout.Vacated, d.Copies, d.Intent
	if p.Placement = d.Layout.Hashing.Placement(refuge); p.Copies || len(p.Vacated) > 0 {
		p.Placement += " moves"
	}
}

// Moves reports whether a change of the list is being prepared.
func (p *Plan) Moves() bool { return p.Change != nil && p.Change.Server == AllServers }

// List returns the list of servers.
func (p *Plan) List() []Listed { return ListOf(p.Servers) }

// Held returns the server whose commands wait until the next plan, or -1 if there is none.
func (p *Plan) Held() int {
	if p.Change == nil || p.Change.Down != "" || p.Moves() {
		return -1
	}
	return p.Change.Server
}

// Planned says how a server is used.
type Planned struct {
	Listed
	// Condition says why the server is out, and Down is its clause, which is the flag that proxies test. Both are zero if it is in use.
	Condition Condition `json:"condition,omitzero"`
	Down      string    `json:"down,omitempty"`
	RunID     string    `json:"run_id,omitempty"`
	// Rerouted is set if other servers serve the server's keys. Dirty is set if this server's own refuge may have old
	// values. A dirty refuge is not used.
	Rerouted bool `json:"rerouted,omitempty"`
	Dirty    bool `json:"dirty,omitempty"`
	// Recorded is set if proxies must add the keys that they use in refuges to the server's record. The text of such a plan
	// lacks Rerouted, which is a frozen spelling.
	Recorded bool `json:"recorded,omitempty"`
	// Pending is set if the server of a cache is out and not rerouted, but the coordinator is about to give its keys a place. Commands
	// wait for that.
	Pending bool `json:"pending,omitempty"`
	// Drained is set if the server stays out until an operator undrains it.
	Drained bool `json:"drained,omitempty"`
	// Leftovers is set if the server may still have keys that a change of the list has given to other servers.
	Leftovers bool `json:"leftovers,omitempty"`
	Holdings
	// Replication is as in Status.
	Replication *Replication `json:"replication,omitempty"`
}

// plannedText is Planned without its methods for JSON.
type plannedText Planned

// MarshalJSON implements json.Marshaler.
func (s Planned) MarshalJSON() ([]byte, error) {
	s.Rerouted, s.Recorded = s.Rerouted && !s.Recorded, s.Rerouted && s.Recorded
	return json.Marshal(plannedText(s))
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *Planned) UnmarshalJSON(text []byte) error {
	err := json.Unmarshal(text, (*plannedText)(s))
	s.Rerouted = s.Rerouted || s.Recorded
	s.Condition = s.Condition.Decoded(s.Down)
	s.Replication.decodeConditions()
	return err
}

func (s *Planned) use() Use {
	return Use{Listed: s.Listed, Down: s.Down, RunID: s.RunID, Drained: s.Drained, Leftovers: s.Leftovers, Recorded: s.Recorded,
		Condition: s.Condition, Holdings: s.Holdings, Replication: s.Replication, Pending: s.Pending}
}

// PlanServers returns a list for Plan.Servers. For each server, it combines the information from the parameters uses and v.
func PlanServers(uses []Use, v router.View) []Planned {
	servers := make([]Planned, len(uses))
	for i, u := range uses {
		if u.Name != "" {
			servers[i] = Planned{Listed: u.Listed, Down: u.Down, RunID: u.RunID, Rerouted: v.Rerouted.Has(i), Dirty: v.Dirty.Has(i), Drained: u.Drained, Leftovers: u.Leftovers, Recorded: u.Recorded}
			servers[i].Condition = u.Condition.Bounded()
			servers[i].Holdings = u.Holdings
			servers[i].Pending = u.Pending
			servers[i].Replication = u.Replication
		}
	}
	return servers
}

// WithView returns a copy of servers in which the view v decides which servers are rerouted and dirty. In this copy, all
// servers that are not out in v are in use.
func WithView(servers []Planned, v router.View) []Planned {
	next := slices.Clone(servers)
	for i := range next {
		s := &next[i]
		s.Rerouted, s.Dirty = v.Rerouted.Has(i), v.Dirty.Has(i)
		if !v.Out.Has(i) {
			s.Down, s.Condition, s.Pending = "", Condition{}, false
		}
	}
	return next
}

// viewOf returns the view that belongs to the servers of a plan. refuge is the number of the refuge database.
func viewOf(servers []Planned, refuge int) router.View {
	v := router.View{Refuge: int32(refuge)}
	var out, rerouted, dirty []int
	for i, s := range servers {
		if s.Down != "" && s.Name != "" {
			out = append(out, i)
		}
		if s.Rerouted {
			rerouted = append(rerouted, i)
		}
		if s.Dirty {
			dirty = append(dirty, i)
		}
	}
	v.Out, v.Rerouted, v.Dirty = router.NewServerSet(out...), router.NewServerSet(rerouted...), router.NewServerSet(dirty...)
	return v
}

// EpochOf returns the epoch of the plan in a text from the store, or 0 if the text is not a plan.
func EpochOf(text string) uint64 {
	p, err := DecodePlan(text)
	if err != nil {
		return 0
	}
	return p.Epoch
}

// LayoutIn returns Plan.Layout for a text from the store. It has no servers if the text is not a plan.
func LayoutIn(text string, own Hashing) Layout {
	p, err := DecodePlan(text)
	if err != nil {
		return Layout{}
	}
	return p.Layout(own)
}

// consistent checks the rules that Apply relies on.
func (p *Plan) consistent() bool {
	if len(p.Servers) > MaxSlots || !p.Layout(Hashing{}).IsValid() || !p.Patterns.IsValid() {
		return false
	}
	c := p.Change
	if c == nil {
		return true
	}
	if c.Server < AllServers || c.Server >= len(p.Servers) { // neither listChange nor a slot
		return false
	}
	if len(c.Next) > MaxSlots || !(Layout{Servers: ListOf(c.Next), Vacated: c.Vacated}).IsValid() {
		return false
	}
	// If a server is drained or returns, Next has all slots.
	if c.Server != AllServers && c.Down == "" && len(c.Next) != len(p.Servers) {
		return false
	}
	return true
}

// NoticeKey is a key in the refuge of each server. Its value is the notice, the server's copy of the plan.
const NoticeKey = "__ringmain:plan"

// PutNotice is the script that writes a plan to a server, unless the server has a newer plan of the same fleet. KEYS[1]
// is NoticeKey, ARGV[1] is the name of the fleet, ARGV[2] is the epoch, and ARGV[3] is the plan. The script returns 0
// if the server has a newer plan, 1 if the server now has this plan, and 2 if this plan has replaced the plan of
// another fleet.
//
// The value begins with the server's run id, because a notice is valid only in the process that it was written to. A
// restarted server may have loaded an old notice from its disk. A full server takes the notice as it takes a marker, see replaceMarker.
const PutNotice = `local id = string.match(redis.call('INFO', 'server'), 'run_id:(%w+)')
local old = redis.call('GET', KEYS[1])
local done = 1
if old then
  local run, fleet, epoch = string.match(old, '^(%w+) (%w+) (%d+) ')
  if run == id and fleet ~= ARGV[1] then done = 2 end
  if run == id and fleet == ARGV[1] and tonumber(epoch) > tonumber(ARGV[2]) then return 0 end
end
local new = id .. ' ' .. ARGV[1] .. ' ' .. ARGV[2] .. ' ' .. ARGV[3]
local set = redis.pcall('SET', KEYS[1], new)
if set.err then
  if not string.find(set.err, 'OOM') then return set end
  redis.call('UNLINK', KEYS[1])
  redis.call('SET', KEYS[1], new)
end
return done`

// HasNotice is the script that returns 1 if a server has a valid notice of the fleet ARGV[1] with the epoch ARGV[2], and otherwise 0.
// KEYS[1] is NoticeKey. It writes nothing, and keeps the notice from being evicted.
const HasNotice = `local id = string.match(redis.call('INFO', 'server'), 'run_id:(%w+)')
local head = id .. ' ' .. ARGV[1] .. ' ' .. ARGV[2] .. ' '
return string.sub(redis.call('GET', KEYS[1]) or '', 1, #head) == head and 1 or 0`

// MaxNoticeHead is the length in bytes that is enough for the head of a notice.
const MaxNoticeHead = 128

// NoticeHead is the beginning of a notice. Notices with the same head are the same.
type NoticeHead struct {
	RunID, Fleet string
	Epoch        uint64
}

// HeadOf returns the head of a notice, of which the first MaxNoticeHead bytes are enough.
func HeadOf(notice string) (head NoticeHead, ok bool) {
	words := strings.SplitN(notice[:min(len(notice), MaxNoticeHead)], " ", 4)
	if len(words) < 4 {
		return NoticeHead{}, false
	}
	epoch, err := strconv.ParseUint(words[2], 10, 64)
	return NoticeHead{RunID: words[0], Fleet: words[1], Epoch: epoch}, err == nil
}

// IsReplicated reports whether the node has replicas, or has had some.
func (s *Planned) IsReplicated() bool { return s.Replication != nil || s.Replicas != "" }

// KnowsReplica reports whether the plan has the process with a run id as a replica of the process primary.
func (p *Plan) KnowsReplica(runID, primary string) bool {
	for i := range p.Servers {
		r := p.Servers[i].Replication
		if r == nil || r.Primary != primary {
			continue
		}
		for _, replica := range r.Replicas {
			if replica.RunID == runID {
				return true
			}
		}
	}
	return false
}

// Ends reports whether an operator has given up another plan of the same pool for the fleet of this one.
func (p *Plan) Ends(other *Plan) bool {
	return other.Epoch < p.Reset && (other.ID == p.ID || other.ID == "")
}

// IsOfSameFleet reports whether a text from the store is a plan of the same fleet.
func (p *Plan) IsOfSameFleet(text string) bool {
	stored, err := DecodePlan(text)
	return err == nil && stored.Fleet != "" && stored.Fleet == p.Fleet
}

// UnusedServers returns Plan.Servers for a layout whose servers are not in use yet.
func UnusedServers(l Layout) []Planned {
	servers := make([]Planned, len(l.Servers))
	for i, s := range l.Servers {
		if s.Name != "" {
			servers[i] = unused(s)
		}
	}
	return servers
}

// IsUnused reports whether the plan is that of a pool which has never started.
func (p *Plan) IsUnused() bool {
	return p.ID == "" && p.Change == nil && !slices.ContainsFunc(p.Servers, func(s Planned) bool { return s.RunID != "" })
}

// UsesServers reports whether the plan has any server in use.
func (p *Plan) UsesServers() bool {
	return slices.ContainsFunc(p.Servers, func(s Planned) bool { return s.Name != "" && s.Down == "" })
}
