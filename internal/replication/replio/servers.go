// Package replio sends the commands for the ops of package replset, and parses their replies. It also chooses the address at which a
// replica follows its primary, and infers why it cannot connect. All other decisions are replset's.
package replio

import (
	"context"
	"fmt"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/remote"
	"ringmain/internal/replication/replset"
	"ringmain/internal/state"
	"ringmain/internal/state/traits"
)

// Servers reaches the servers of the nodes in one pool. Any goroutine may use it, and its functions must allow that.
type Servers struct {
	// Call sends a command to database 0 of the server at an address. The server never executes it after a later one.
	Call func(ctx context.Context, address string, args ...string) (reply []byte, err error)
	// Pipeline is Call for several commands in one round trip, see remote.Pipeline. It may be nil.
	Pipeline func(ctx context.Context, address string, calls []remote.Call)
	// Pin makes the later calls to an address fail unless they reach the process with a run id, or any process again if that is "".
	Pin func(address, runID string)
	// Sleep waits for a time, and returns false if ctx ends first. Now tells the time.
	Sleep func(ctx context.Context, d time.Duration) bool
	Now   func() time.Time
	// Earlier returns the connections in a reply to CLIENT LIST whose delayed commands could change the server's role. It is nil if
	// Call closes them.
	Earlier func(clientList string) []peers.Conn
	Settings
}

// Settings are the parts of Servers that come from the configuration.
type Settings struct {
	// HeedsStops reports whether servers can announce their stop.
	HeedsStops func() bool
	// TLSAt reports whether this proxy's connections to an address may use TLS, and whether they must.
	TLSAt func(address string) (may, must bool)
	// Shared returns the settings that clients may change.
	Shared func() []SharedSetting
	// Secret returns a new password.
	Secret func() string
}

// Do carries out an op for a server. Once ctx has ended, it sends no further command, and fails. Two ops with the same Server must not
// run at the same time.
func (s *Servers) Do(ctx context.Context, op replset.Op) (r replset.Result) {
	ask := s.at(ctx, op.Server())
	switch op := op.(type) {
	case replset.Poll:
		r.Status = s.withStop(ask, pollWith(ask, op.Address, op.WithFailures))
	case replset.Inspect:
		r.Status = s.inspectAfter(ctx, op.Address, func() error { return s.closeEarlierIf(op.Fences, ask) })
	case replset.Promote:
		r.Status = s.inspectAfter(ctx, op.Address, func() error {
			defer s.pin(op.Address, op.RunID)()
			return s.promote(ask)
		})
	case replset.ReadTraits:
		r.Traits, r.Err = readTraits(ask, op.Known)
	case replset.Review:
		ask = s.ahead(ctx, op.Address, reviewQuestions(op.Known))
		if r.Traits, r.Err = readTraits(ask, op.Known); r.Err == nil {
			r.Past, r.Err = readPast(ask)
		}
	case replset.Vet:
		r = vet(ask, s.at(ctx, op.Primary), op)
	case replset.Configure:
		r.Err = ask.Do("CONFIG", "SET", op.Name, op.Value)
	case replset.Disarm:
		if r.Skipped = s.announcement(ask) == state.StopValue; !r.Skipped {
			r.Err = s.disarm(ask, op)
		}
	case replset.SaveCopy:
		r.Skipped, r.Err = saveCopy(ask)
	case replset.RenewLogin:
		r.Err = s.renewLogin(ctx, op.Replica, op.Primary)
	case replset.RevokeLogin:
		r.Err = s.at(ctx, op.Primary).Do("ACL", "DELUSER", userOf(op.Replica))
	case replset.Attach:
		r = s.attach(ctx, op)
	case replset.DropName:
		r.Err = s.dropName(ctx, op)
	case replset.InspectLink:
		_, r.End, r.Err = linksOf(s.at(ctx, op.Primary), op.Replica)
	case replset.Relink:
		r = s.relink(ctx, op)
	case replset.Nudge:
		r.Err = ask.Do("SPUBLISH", trialChannel, "0")
	case replset.Release:
		r.Err = release(ask, s.at(ctx, op.Primary), op.Replica)
	case replset.CatchUp:
		r.Err = s.catchUp(ctx, op.Replica, &op.Primary, s.Now().Add(op.Within))
	case replset.CheckCounter:
		r = checkCounter(ask, op)
	case replset.BeginCounter:
		r = s.beginCounter(ask, op)
	case replset.FindSettings:
		r.Settings, r.Err = findSettings(ask, s.Shared())
	case replset.ShareSettings:
		r.Settings, r.Err = shareSettings(ask, s.at(ctx, op.Primary), s.Shared(), op)
	default:
		panic(fmt.Sprintf("%T is no op for a server", op))
	}
	if r.Err == nil {
		r.Err = r.Status.Err
	}
	return r
}

// at returns the means to send commands to the server at an address, until ctx ends.
func (s *Servers) at(ctx context.Context, address string) remote.Asker {
	return func(args ...string) ([]byte, error) {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		return s.Call(ctx, address, args...)
	}
}

// readTraits asks a server for its traits. After an error, it returns the known ones.
func readTraits(ask remote.Asker, known traits.Traits) (traits.Traits, error) {
	found, err := traits.ReadAll(ask, known)
	if err != nil {
		return known, err
	}
	return found, nil
}

// AwaitReplicas returns nil once each awaited replica of a record has all that the primary at an address has now. That makes the pool's
// own writes survive a failover, even to a replica that is just being declared in sync. The record may be nil.
func (s *Servers) AwaitReplicas(ctx context.Context, address string, record *state.Replication) error {
	if len(record.Awaited()) == 0 {
		return nil
	}
	primary := poll(s.at(ctx, address), address)
	if err := primary.IsPrimaryOf(record); err != nil {
		return err
	}
	until := s.Now().Add(replset.CatchUpTime)
	for _, entry := range record.Awaited() {
		if err := s.catchUp(ctx, entry, &primary, until); err != nil {
			return err
		}
	}
	return nil
}

// catchUp returns nil if a replica gets as far as a status of the primary before the time until, and skips nothing.
func (s *Servers) catchUp(ctx context.Context, entry state.Replica, primary *replset.Status, until time.Time) error {
	const eager, pause = 20, 5 * time.Millisecond // a few round trips are usually enough
	for polls := 1; ; polls++ {
		isLate := !s.Now().Before(until) // by the question, because this process may stand still while the answer waits
		found := poll(s.at(ctx, entry.Address), entry.Address)
		reached, hopeless := found.CatchesUp(entry, primary)
		if reached {
			return nil
		}
		if hopeless || isLate || polls > eager && !s.Sleep(ctx, pause) {
			return fmt.Errorf("its replica at %s has not caught up, or has skipped a command", entry.Address)
		}
	}
}
