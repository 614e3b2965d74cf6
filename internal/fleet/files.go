package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/store"
	"ringmain/internal/topology"
	"ringmain/internal/topology/coordination"
	"ringmain/internal/topology/rerouting"
)

const (
	// filesInterval is how often a member reads coordination.Files, and the coordinator reviews it.
	filesInterval = 2 * askInterval
	// The pauses before a step is tried again. A refused step costs nothing, but a failed one may have made commands wait,
	// and one with a silent server has kept other requests waiting.
	retryRefused, retryFailed = 3 * time.Second, 15 * time.Second
)

// files is a member's access to coordination.Files. It has a register of its own, because members of cd8b19c4 drop unknown fields
// from the others.
type files struct {
	register store.Register      // nil if this proxy only follows
	member   coordination.Naming // only changeFiles uses it
	began    state.Layout        // that of its file at the start

	free    chan struct{}                      // has an element unless changeFiles is running
	known   atomic.Pointer[string]             // the latest text of the register; it replaces one that the store has lost
	decoded atomic.Pointer[coordination.Files] // the same as a record, which must not be changed
	live    atomic.Pointer[liveMembers]        // set by exchange
	planned atomic.Pointer[state.Layout]       // see findList
	planner atomic.Pointer[string]             // the coordinator of that list
}

// liveMembers has the incarnations of the members that were live at a time of backend.Clock.
type liveMembers struct {
	incarnations []string
	at, slack    time.Duration // slack is as in members
}

// MemberName returns the name by which a fleet recognises this proxy after a restart: its host and its first listener for keys.
func MemberName(cfg *config.Config, incarnation string) string {
	host, err := os.Hostname()
	listeners := cfg.KeyListeners()
	if err != nil || len(listeners) == 0 || strings.HasSuffix(listeners[0].Address, ":0") { // others could have the same name
		return host + "/" + incarnation[:min(8, len(incarnation))]
	}
	return host + "/" + listeners[0].Address
}

// NamingOf returns the names of a member whose usual name is from MemberName.
func NamingOf(cfg *config.Config, usual string) coordination.Naming {
	if t := &cfg.Topology; t.InRaft() && t.Raft.Address != "" {
		return coordination.Naming{Usual: usual, Distinct: usual + "@" + t.Raft.Address}
	}
	return coordination.Naming{Usual: usual}
}

// liveAt returns the incarnations of the live members, or nil if the store has not answered lately.
func (s *files) liveAt(now time.Duration) []string {
	if l := s.live.Load(); l != nil && now-l.at < 2*reportInterval+l.slack {
		return l.incarnations
	}
	return nil
}

// decodeFiles parses a text from the store. An invalid text counts as empty.
func decodeFiles(text string) *coordination.Files {
	record := &coordination.Files{}
	if json.Unmarshal([]byte(text), record) != nil {
		return &coordination.Files{}
	}
	if g := record.Goal; g != nil && !slices.Contains(record.Standing, state.Fingerprint(g.Layout())) {
		record.Goal = nil
	}
	return record
}

// changeFiles enters this proxy's file into the record in the store, unless it is a standby, applies edit, and returns the result. It
// writes only if something has changed, and starts over if another member was faster.
func (f *Fleet) changeFiles(ctx context.Context, edit func(record *coordination.Files, file state.Layout)) (*coordination.Files, error) {
	if !f.world.Wait(ctx, pace.Never, f.files.free) {
		return nil, ctx.Err()
	}
	defer func() { f.files.free <- struct{}{} }()
	for {
		text, revision, err := f.files.register.Load(ctx)
		if err != nil {
			return nil, err
		}
		record := decodeFiles(text)
		if known := f.files.known.Load(); known != nil && *known != text && decodeFiles(*known).Version > record.Version {
			record = decodeFiles(*known)
		}
		if record.Version == 0 {
			if record.Expected, err = f.countOthers(ctx); err != nil {
				return nil, err
			}
		}
		cfg := f.file()
		file := rerouting.LayoutOf(cfg)
		if !f.seat.isStandby.Load() {
			f.enterMember(record, cfg)
		}
		edit(record, file)
		if encodeFiles(record) != text {
			record.Version++
			text = encodeFiles(record)
			if _, swapped, err := f.files.register.Swap(ctx, revision, text); err != nil {
				return nil, err
			} else if !swapped {
				continue
			}
		}
		f.rememberFiles(text, record)
		return record, nil
	}
}

// enterMember is the part of changeFiles for members. cfg is the configuration in force.
func (f *Fleet) enterMember(record *coordination.Files, cfg *config.Pool) {
	if f.files.known.Load() == nil && !record.Has(f.incarnation) { // a reload before the store has answered is an edit, too
		record.Enter(f.incarnation, f.files.member.NameIn(record), f.files.began)
	}
	f.enterFile(record, cfg)
	f.files.member.Review(record, f.incarnation, f.files.liveAt(f.world.Clock()), f.world.Clock())
}

// rememberFiles takes a text that the store has, with its record.
func (f *Fleet) rememberFiles(text string, record *coordination.Files) {
	f.files.known.Store(&text)
	f.files.decoded.Store(record)
	f.tag.compare(record)
}

// filesWith returns a copy of the known record as it would be if this proxy were a member with cfg, or nil. live is for
// coordination.Files.Judge, or nil if the store does not answer.
func (f *Fleet) filesWith(cfg *config.Pool) (record *coordination.Files, live []string) {
	known := f.files.known.Load()
	if known == nil {
		return nil, nil
	}
	record = decodeFiles(*known)
	f.enterFile(record, cfg)
	record.Census = f.Census()
	if live = f.knownMembers(); live != nil && !slices.Contains(live, f.incarnation) {
		live = append(slices.Clone(live), f.incarnation)
	}
	return record, live
}

func encodeFiles(record *coordination.Files) string {
	b, _ := json.Marshal(record) // cannot fail: it has only strings and numbers
	return string(b)
}

// countOthers returns how many other processes have a report in the store, live or not.
func (f *Fleet) countOthers(ctx context.Context) (int, error) {
	text, _, err := f.reports.Load(ctx)
	var reports map[string]struct{}
	_ = json.Unmarshal([]byte(text), &reports) // an invalid text has no reports
	delete(reports, f.incarnation)
	return len(reports), err
}

// shareFile tells the other members the nodes in this member's file, and logs what becomes of them, until ctx ends.
func (f *Fleet) shareFile(ctx context.Context) {
	tick := pace.Every(f.world, filesInterval)
	for logged, hadGoal := "", false; ctx.Err() == nil; {
		f.findList(ctx)
		if f.seat.isLimited() && !f.seat.leads.Load() {
			_ = f.census.load(ctx) // changeFiles fails, too
		}
		if record, err := f.changeFiles(ctx, f.shareMove); err == nil && f.files.live.Load() != nil {
			if f.dependsOnCensus() {
				notify(f.census.wanted)
			}
			outlook, level := f.Outlook(f.file()).Text, slog.LevelInfo
			if record.Goal != nil && record.Goal.Trouble != "" {
				level = slog.LevelWarn
			}
			if hadGoal && record.Goal == nil { // the plan with the result may still be on its way
				outlook = ""
			}
			if outlook != logged && outlook != "" {
				f.log.Log(ctx, level, outlook, "pool", f.pool)
			}
			logged, hadGoal = outlook, record.Goal != nil
		}
		tick.Wait(ctx, nil)
	}
}

// findList looks up the list in the store until this member has a plan. After an edit that replaces all servers, none of those
// in its file has a notice yet. It also fetches the plan of a durable pool while there is no permit: perhaps no server takes notices, and
// operators must see what the nodes wait for. Of a cache, it only fetches a plan that ends this proxy's, see Reset.
func (f *Fleet) findList(ctx context.Context) {
	own := f.Plan()
	hasPlan := own != nil
	if hasPlan {
		f.files.planned.Store(nil)
	}
	if hasPlan && (f.permit.Valid() || !f.isDurable()) {
		f.startWaits.Store(nil)
		if f.admitStored(ctx) {
			f.lookForReset(ctx, own)
		}
		return
	}
	text, _, err := f.plans.Load(ctx)
	waits := coordination.UnseenWaits(text, f.Plan())
	f.startWaits.Store(&waits)
	switch {
	case err != nil:
	case hasPlan:
		f.fetched.Store(&text)
	default:
		p, err := state.DecodePlan(text)
		f.heedStoredPatterns(ctx, p)
		if err == nil && !f.admit(ctx, p) {
			return
		}
		l := state.LayoutIn(text, f.hashing)
		f.files.planned.Store(&l)
		if err == nil {
			f.files.planner.Store(&p.By)
			f.routes.stored.Store(&p.Routes)
		}
	}
}

// storedLayout returns what findList has found, or a layout without servers.
func (s *files) storedLayout() state.Layout {
	if l := s.planned.Load(); l != nil {
		return *l
	}
	return state.Layout{}
}

// followFiles changes the list of servers when the members' files agree on a new one, until ctx ends.
func (f *Fleet) followFiles(ctx context.Context, c *topology.Controller) {
	var watch coordination.FileWatch
	var failed *state.Goal // not tried again before retry
	var retry time.Duration
	summary := summaryWriter{f: f}
	tick := pace.Every(f.world, filesInterval)
	for ctx.Err() == nil {
		live, used := f.files.liveAt(f.world.Clock()), f.files.storedLayout()
		if f.Plan() != nil {
			used = f.Layout()
		}
		if !summary.isReady(ctx) {
			live = nil
		}
		isWithdrawn := false
		record, err := f.changeFiles(ctx, func(record *coordination.Files, file state.Layout) {
			record.Census = f.Census()
			if live != nil && len(used.Servers) > 0 {
				hadGoal := record.Goal != nil
				watch.Review(record, file, used, live, f.world.Clock())
				isWithdrawn = hadGoal && record.Goal == nil
			}
		})
		if err == nil && isWithdrawn { // as by the rollback of a deployment with a mistyped server
			f.board.ForgetFailure()
		}
		if err == nil && live != nil && f.seat.isLimited() {
			summary.write(ctx, record, live)
		}
		switch {
		case err != nil || live == nil:
			watch = coordination.FileWatch{}
		case f.loss.lacksMajority.Load(): // the step could only wait, and would fail at a reset
		case record.Goal != nil && !record.Goal.Paused && (!sameGoal(record.Goal, failed) || record.Goal.Trouble == "" || f.world.Clock() >= retry):
			failed, retry = record.Goal, f.approach(ctx, c, record.Goal)+f.world.Clock()
		}
		tick.Wait(ctx, nil)
	}
}

func sameGoal(a, b *state.Goal) bool { return a != nil && b != nil && a.Layout().Equal(b.Layout()) }

// approach takes a step towards a goal, stores what remains, and returns the pause before the next step.
func (f *Fleet) approach(ctx context.Context, c *topology.Controller, goal *state.Goal) (pause time.Duration) {
	rest, err := f.approachIfPermitted(ctx, c, *goal)
	switch {
	case errors.Is(err, topology.ErrOverruled):
		f.log.Warn("the list of servers no longer changes to the nodes in the members' files", "pool", f.pool, "cause", err)
	case err != nil && rest == nil: // this proxy is no longer the coordinator
		return 0
	case errors.As(err, new(state.Refusal)) && !topology.RestsOnSilence(err):
		pause = retryRefused
	case err != nil:
		pause = retryFailed
	case rest == nil:
		f.log.Info("the list of servers has changed to the nodes in the members' files", "pool", f.pool)
	}
	_, _ = f.changeFiles(ctx, func(record *coordination.Files, _ state.Layout) { // after an error, Approach finds the step done
		if sameGoal(record.Goal, goal) {
			record.Goal = rest
		}
		record.Move = f.board.Status()
	})
	return pause
}
