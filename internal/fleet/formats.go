package fleet

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/store"
)

// formatsInterval is how often a member reads the statements of the others.
const formatsInterval = 5 * time.Second

// formats is a member's access to the register in which each member states its release and its format, by incarnation.
type formats struct {
	register store.Register // nil if this proxy only follows
	release  string
	known    atomic.Pointer[statements]
}

// statements has the text of each member's state.Statement, so that the fields of later releases survive.
type statements map[string]json.RawMessage

// stateFormat keeps this member's statement in the store until ctx ends.
func (f *Fleet) stateFormat(ctx context.Context) {
	for ctx.Err() == nil {
		pause := formatsInterval
		if !f.formats.exchange(ctx, f.incarnation, f.files.liveAt(f.world.Clock())) {
			pause = filesInterval
		}
		f.world.Wait(ctx, f.world.Clock()+pause, nil)
	}
}

// exchange reads all statements, and adds that of the incarnation own if it is missing. It then also drops the members that are
// not in live, which is as from files.liveAt. It returns false if it must be called again soon.
func (s *formats) exchange(ctx context.Context, own string, live []string) bool {
	text, revision, err := s.register.Load(ctx)
	if err != nil {
		return false
	}
	var all statements
	if json.Unmarshal([]byte(text), &all) != nil || all == nil {
		all = statements{}
	}
	if all[own] == nil {
		if live == nil {
			return false
		}
		maps.DeleteFunc(all, func(member string, _ json.RawMessage) bool { return !slices.Contains(live, member) })
		all[own], _ = json.Marshal(state.Statement{Format: state.Format, Release: s.release}) // cannot fail
		next, _ := json.Marshal(all)                                                          // its parts are valid
		_, swapped, err := s.register.Swap(ctx, revision, string(next))
		if err != nil || !swapped {
			return false
		}
	}
	s.known.Store(&all)
	return true
}

// read reads all statements, for a standby. After a failure, the known ones stay.
func (s *formats) read(ctx context.Context) {
	var all statements
	if text, _, err := s.register.Load(ctx); err == nil && json.Unmarshal([]byte(text), &all) == nil {
		s.known.Store(&all)
	}
}

// of returns the statement of an incarnation. It is the zero Statement if there is none.
func (s *formats) of(incarnation string) (stated state.Statement) {
	if all := s.known.Load(); all != nil && json.Unmarshal((*all)[incarnation], &stated) == nil {
		return stated
	}
	return state.Statement{}
}
