package fleet

import (
	"context"
	"slices"
	"sync/atomic"

	"ringmain/internal/api"
	"ringmain/internal/fleet/rotation"
	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/store"
)

// passwords is a member's part in the comparison of package rotation.
type passwords struct {
	register store.Register
	logins   func() []rotation.Login // nil if it takes no part
	found    atomic.Pointer[[]api.PasswordDifference]
}

// ComparePasswords makes this proxy compare its logins with those of the others while it is a member. Call it before Run.
func (f *Fleet) ComparePasswords(logins func() []rotation.Login) { f.passwords.logins = logins }

// comparePasswords runs until ctx ends.
func (f *Fleet) comparePasswords(ctx context.Context) {
	defer f.passwords.found.Store(nil)
	var c *rotation.Comparer // nil until there is any password
	for tick := pace.Every(f.world, rotation.Interval); tick.Wait(ctx, nil); {
		own := rotation.Own{Logins: f.passwords.logins(), IsRejected: f.isRejected()}
		if c == nil && (len(own.Logins) > 0 || own.IsRejected || f.file().Auth.Password.Reveal() != "") {
			c = rotation.NewComparer(f.passwords.register, f.incarnation)
		}
		if c != nil {
			f.passwords.found.Store(new(c.Step(ctx, own, f.liveNames(), f.world.Clock())))
		}
	}
}

// isRejected reports whether a server of the pool refuses this proxy's login.
func (f *Fleet) isRejected() bool {
	for _, why := range f.ownFindings() {
		if why.Code == state.WrongPassword || why.Code == state.NeedsPassword {
			return true
		}
	}
	return false
}

// liveNames returns the names of the live members, by incarnation. It is empty while the store does not answer.
func (f *Fleet) liveNames() map[string]string {
	names, live := map[string]string{}, f.files.liveAt(f.world.Clock())
	if record := f.files.decoded.Load(); record != nil {
		for _, m := range record.Members {
			if slices.Contains(live, m.Incarnation) {
				names[m.Incarnation] = m.Name
			}
		}
	}
	return names
}
