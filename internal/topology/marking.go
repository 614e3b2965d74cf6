package topology

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"ringmain/internal/remote"
	"ringmain/internal/servererr"
	"ringmain/internal/state"
)

// replaceMarker is a script that writes a marker even if the memory of the server is full. Redis then refuses SET, unless the script has
// already written something.
const replaceMarker = `redis.call('UNLINK', KEYS[1])
redis.call('SET', KEYS[1], ARGV[1])
return 1`

// writeMarker writes a marker with this epoch to a server. After an error, it is unknown whether the server has stored
// the marker.
func (c *Controller) writeMarker(server int, epoch uint64) error {
	return c.writeMarkers(c.markersOf(epoch), []int{server})[0]
}

// writeMarkers is writeMarker for several servers, in no particular order. It returns an error or nil for each.
func (c *Controller) writeMarkers(markers *markers, slots []int) []error {
	return c.writeMarkersWith(&c.caller, markers, slots)
}

func (c *Controller) writeMarkersWith(via *caller, markers *markers, slots []int) []error {
	calls := make([]remote.Call, len(slots))
	for n, i := range slots {
		calls[n] = c.markerCall(i, markers.of(i, &c.servers[i]))
	}
	defer c.pin(slots...)()
	return c.sendMarkers(via, calls)
}

// writeDraft writes the marker that a server of a durable pool would have if its slot were like draft. The slot stays as it is.
func (c *Controller) writeDraft(ctx context.Context, slot int, draft server) error {
	present := c.servers[slot]
	c.servers[slot] = draft
	call := c.markerCall(slot, c.markerOf(slot, c.epoch))
	defer c.pin(slot)()
	c.servers[slot] = present
	return c.sendMarkers(&caller{c.world.within(ctx)}, []remote.Call{call})[0]
}

func (c *Controller) markerCall(slot int, text string) remote.Call {
	return remote.Call{Server: slot, Database: c.set.Refuge, Args: []string{"SET", state.MarkerKey, text}}
}

// sendMarkers makes some results of markerCall at the same time, and returns an error or nil for each.
func (c *Controller) sendMarkers(via *caller, calls []remote.Call) []error {
	for _, k := range calls {
		c.servers[k.Server].marker = unknownMarker
	}
	via.callAll(calls)
	errs := make([]error, len(calls))
	for n, k := range calls {
		text := k.Args[2]
		_, err := k.Result()
		var refused remote.ReplyError
		if errors.As(err, &refused) && servererr.KindOf(refused) == servererr.OutOfMemory {
			_, err = via.callInteger(k.Server, k.Database, "EVAL", replaceMarker, "1", state.MarkerKey, text)
		}
		if err == nil {
			c.servers[k.Server].marker = text
		}
		errs[n] = err
	}
	return errs
}

// markAll is markOthers for all servers that are up, at the same time. Only a switch may use it, because its markers are valid in any
// order.
func (c *Controller) markAll() error {
	slots := c.inUse()
	for n, err := range c.writeMarkers(c.markersOf(c.epoch), slots) {
		if err != nil {
			return fmt.Errorf("node %q: %w", c.servers[slots[n]].Name, err)
		}
	}
	return nil
}

// markerOf returns the text of the marker that a server should have in the view with this epoch.
func (c *Controller) markerOf(server int, epoch uint64) string {
	return c.markersOf(epoch).of(server, &c.servers[server])
}

// markers has what the markers of all servers have in common in one view.
type markers struct {
	common state.Marker
	slots  []int // of the servers in common.Layout
}

func (c *Controller) markersOf(epoch uint64) *markers {
	m := state.Marker{Pool: c.set.Pool, Epoch: epoch, Incarnation: c.set.Incarnation, Placement: c.placement()}
	m.ID = c.id
	m.Databases = c.hashing.Databases
	m.Moves = c.moves
	if c.isDurable() {
		m.Allowed = state.CountingAllowed
	}
	m.Backups = c.ownBackups()
	m.Routes = c.routes.history
	m.Awaited = c.awaited()
	m.Pending = c.sweeper.pending
	m.MaxOut = max(c.maxOut(), c.limits.highest)
	for i := range c.servers {
		if name := c.member(i); c.known[name] {
			m.Servers = append(m.Servers, name)
		}
		if runID := c.servers[i].runID; runID != "" && !c.isDurable() {
			m.Processes = append(m.Processes, processHash(runID))
		}
	}
	m.Newcomers = c.newcomers()
	if !c.records() {
		return &markers{common: m}
	}
	l, slots := c.layout().Compact()
	m.Layout = &l
	m.Phase = c.phase()
	for k, i := range slots {
		if m.Phase != state.Settled && c.servers[i].state == up {
			m.Parties = append(m.Parties, k)
		}
	}
	return &markers{common: m, slots: slots}
}

// of returns the text of the marker for the server in a slot.
func (all *markers) of(slot int, s *server) string {
	m := all.common
	m.RunID = s.runID
	m.Leftovers = s.leftovers
	m.Lacks = s.lacks
	m.KeepsData = s.keepsData
	m.Copied = s.copied
	m.EmptiedAt = s.emptiedAt
	m.RestartedAt = s.restartedAt
	m.Strays = s.mayHaveStrays()
	m.Origin = s.origin.epoch
	if m.Layout != nil {
		m.Self = slices.Index(all.slots, slot)
		m.Replication = s.replication
	}
	return m.Encode()
}

// placement returns the result of Layout.Placement for the present layout.
func (c *Controller) placement() string { return c.layout().Placement(c.set.Refuge) }

// markOthers writes markers with this epoch to all servers that are up. skipped is the index of a server that gets no
// marker, or -1 if there is none.
func (c *Controller) markOthers(skipped int, epoch uint64) error {
	markers := c.markersOf(epoch)
	for i := range c.servers {
		if i == skipped || c.servers[i].state != up {
			continue
		}
		err := c.checkAfterFailedMarker(i)
		if err == nil {
			err = c.writeMarkers(markers, []int{i})[0]
		}
		if err != nil {
			return fmt.Errorf("node %q: %w", c.servers[i].Name, err)
		}
	}
	return nil
}

// errOtherProcess is the error for a server in use that has been restarted. The next call of takeOutFailed takes it out.
var errOtherProcess = errors.New("it has been restarted or replaced")

// checkAfterFailedMarker returns an error if a server has not confirmed its latest marker, and is another process now.
// Each pinned write to that process would close its connection, so that no inspection could notice the restart.
func (c *Controller) checkAfterFailedMarker(i int) error {
	s := &c.servers[i]
	if s.marker != unknownMarker {
		return nil
	}
	runID, err := c.runID(i)
	if err == nil && runID != s.runID {
		c.latest[i].changed = true
		return errOtherProcess
	}
	return err
}

// records reports whether the markers have the layout. In a cache of a fleet, only the notices have it.
func (c *Controller) records() bool {
	return c.set.Moves != nil && (!c.agreement.terms().notices || c.isDurable())
}

// revoke replaces the markers of a switch that has not taken effect. A server that does not confirm this goes out: if clients wrote
// there, a later start could still take the switch for complete.
func (c *Controller) revoke() {
	c.epoch++
	ctx, cancel := c.outlastInterruption()
	defer cancel()
	asked := slices.DeleteFunc(c.inUse(), func(i int) bool { return c.servers[i].isGoingOut() })
	errs := c.writeMarkersWith(&caller{c.world.within(ctx)}, c.markersOf(c.epoch), asked)
	for _, i := range c.inUse() {
		if k := slices.Index(asked, i); k < 0 || errs[k] != nil {
			s := &c.servers[i]
			s.state, s.condition, s.since = unserved, state.Condition{Code: state.MarkerUnconfirmed}, c.world.Now()
			c.beginRecord(s)
			c.tellOut(i)
			c.publishStatus(i)
		}
	}
}

// markerText returns the value of a server's MarkerKey, or "". It returns an error if the server is in a later format, so that the
// Controller neither uses nor empties it.
func (c *Controller) markerText(server int) (string, error) {
	text, err := c.callString(server, c.set.Refuge, "GET", state.MarkerKey)
	if err != nil || text == "" || state.IsMarker(text, c.set.Pool) {
		return text, err
	}
	stated, err := c.callString(server, c.set.Refuge, "GET", state.FormatKey)
	if err != nil {
		return "", err
	}
	var s state.Statement
	if json.Unmarshal([]byte(stated), &s) == nil && s.Format > state.Format {
		return "", fmt.Errorf("its data has format %d, and this release only knows format %d: run Ringmain %.40q or later", s.Format, state.Format, s.Release)
	}
	return text, nil
}
