package topology

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/pools/move"
)

// A *durable* pool is a managed pool with on_node_down: fail. It has no refuges, so its markers and notices are in database 0. Its
// keys are never rerouted, so a server is never emptied: it can only have leftovers.

func (c *Controller) isDurable() bool { return c.set.Refuge == 0 }

// hasLostCopies reports whether a server has restarted with a state from before a switch whose leftovers are still there. Its marker is
// written after the copies, so a server that has loaded this marker also has them.
func (c *Controller) hasLostCopies(i int, g *findings) bool {
	unswept := c.unsecured[i] != nil || !c.started && c.findsLeftovers && c.layout().hasKeys(i)
	return unswept && g.runID != c.servers[i].runID && !g.hasValidMarker() && g.marker.Placement != c.placement() && !(c.set.Forced && !c.started)
}

const otherRecord = "has another record of the pool's servers than this proxy, so other servers may have its keys now. " +
	"List all servers of the pool in nodes, then restart Ringmain"

// contradicts reports whether another process has recorded a layout that this Controller does not know to be outdated.
func (c *Controller) contradicts(m *marker) bool {
	return !c.agreement.wrote(m) && m.Placement != c.placement() && m.Phase != switching && !m.hasOnlyCopies() && m.Epoch >= c.followed
}

// inspectDurable writes the marker of a server again if it has changed, unless another sole proxy has moved keys.
func (c *Controller) inspectDurable(i int) {
	text, err := c.callString(i, homeDatabase, "GET", MarkerKey)
	if err != nil || text == c.markerOf(i, c.epoch) {
		return
	}
	if m, ok := readMarker(text, c.set.Pool); ok && c.contradicts(&m) {
		c.takeOut(i, otherRecord)
		return
	}
	_ = c.writeMarker(i, c.epoch) // the next inspection tries again
}

// checkInUse returns a Refusal if a durable pool would lose keys on the way to the next layout, because a server is out. It does not
// count the leaving servers whose addresses are in abandoned.
func (c *Controller) checkInUse(next Layout, abandoned map[string]bool) error {
	now := c.layout()
	for i := range c.servers {
		s := &c.servers[i]
		switch leaves := next.Servers[i].Weight == 0; {
		case !c.isDurable() || s.state == up || !now.hasKeys(i) && (s.Weight == 0 || !next.hasKeys(i)):
		case leaves && abandoned[s.Address]:
			delete(c.unsecured, i)
		case leaves:
			return refusal(fmt.Sprintf("the keys of node %q would be lost, because it %s. Bring it back, or give them up with %s", s.Name, s.reason, c.agreement.abandonCommand(s.Name, next)))
		default:
			return refusal(fmt.Sprintf("no key moves while node %q %s: bring it back first", s.Name, s.reason))
		}
	}
	return nil
}

// serversOut returns the addresses of the servers that are out.
func (c *Controller) serversOut() map[string]bool {
	out := map[string]bool{}
	for i := range c.servers {
		out[c.servers[i].Address] = c.servers[i].state != up
	}
	return out
}

// Securing follows how the replicas and the disk of a server get the keys that it has now. The zero value has not begun.
type Securing struct {
	// RunID identifies the process that has got the keys. If it is "", Step sets it.
	RunID  string
	began  time.Time
	offset int64 // of its replication at that time
	// mustSave is set until a snapshot has begun, and saving until it is complete.
	mustSave, saving bool
}

// ErrRestarted is the error of Securing.Step if the server may have lost the keys.
var ErrRestarted = errors.New("it has been restarted")

// fsyncTime is how long a server with appendfsync everysec can take to write a command to its disk.
const fsyncTime = 2 * time.Second

// Step asks the server with call, and returns what it still waits for, or "" if the keys are safe. call returns the text of a reply, and
// the elements of an array separated by spaces.
func (s *Securing) Step(now time.Time, call func(args ...string) (string, error)) (waits string, err error) {
	text, err := call("INFO") // in one reply, so that all parts are from one process
	if err != nil {
		return "", err
	}
	info := move.Info(text)
	if s.RunID = cmp.Or(s.RunID, info.Text("run_id")); s.RunID != info.Text("run_id") {
		return "", ErrRestarted
	}
	appends, saves := info.Number("aof_enabled") == 1, info.Number("rdb_bgsave_in_progress") == 1
	if s.began.IsZero() {
		points, _ := call("CONFIG", "GET", "save") // hosted servers refuse it, and save when they like
		*s = Securing{RunID: s.RunID, began: now, offset: info.Number("master_repl_offset"), mustSave: !appends && len(strings.Fields(points)) > 1}
	}
	switch {
	case s.mustSave && !saves:
		if _, err := call("BGSAVE"); err != nil && !isRefusal(err) {
			return "", err
		} else if s.mustSave = false; err == nil {
			s.saving = true
			return "its snapshot", nil
		}
	case (s.mustSave || s.saving) && saves:
		return "its snapshot", nil
	case s.saving && info.Text("rdb_last_bgsave_status") != "ok":
		return "a snapshot that succeeds: see its log", nil
	}
	s.saving = false
	if appends && (now.Sub(s.began) < fsyncTime || info.Text("aof_last_write_status") != "ok" || info.Number("aof_pending_bio_fsync") > 1) {
		return "its append-only file", nil
	}
	for line := range strings.Lines(text) {
		_, rest, isReplica := strings.Cut(line, ",offset=")
		digits, _, _ := strings.Cut(rest, ",")
		if offset, _ := strconv.ParseInt(digits, 10, 64); isReplica && offset < s.offset {
			return "its replicas", nil
		}
	}
	return "", nil
}

// secureLater makes the sweep wait until the replicas and the disks of the servers with keys have these keys. Only servers for which
// took returns true count.
func (c *Controller) secureLater(took func(*server) bool) {
	for i := range c.servers {
		if s := &c.servers[i]; c.isDurable() && c.set.Moves != nil && s.Weight > 0 && !s.vacated && took(s) {
			c.unsecured[i] = &Securing{RunID: s.runID}
		}
	}
}

// checkUnsecured returns an error if the sweep waits for a server that is out. It is a Refusal if that server waits for an operator.
func (c *Controller) checkUnsecured() error {
	for i := range c.servers {
		if s := &c.servers[i]; c.unsecured[i] != nil && s.state != up {
			text := fmt.Sprintf("the pool waits for node %q, which %s", s.Name, s.reason)
			if s.unknownData {
				return refusal(text)
			}
			return errors.New(text)
		}
	}
	return nil
}

// secure reports whether the sweep may go on, see secureLater.
func (c *Controller) secure() bool {
	note := ""
	for i := range c.servers {
		s, securing := &c.servers[i], c.unsecured[i]
		if securing == nil {
			continue
		}
		waits, err := "its return", error(nil)
		if s.state == up {
			waits, err = securing.Step(c.world.Now(), func(args ...string) (string, error) { return c.callWords(i, args...) })
		}
		switch {
		case err != nil:
			note = fmt.Sprintf("the keys stay on their former servers, too, because node %q fails: %v", s.Name, err)
		case waits != "":
			note = fmt.Sprintf("the keys stay on their former servers, too, while node %q waits for %s", s.Name, waits)
		default:
			delete(c.unsecured, i)
		}
	}
	if note != c.securing {
		c.securing = note
		c.set.Moves.Board.Update(func(s *move.Status) {
			switch {
			case note != "" && s.Switched() && c.outcome == move.Done:
				s.Phase, s.Note = move.Securing, note
			case s.Phase == move.Securing:
				s.Phase, s.Note = move.Sweeping, c.lost
			case s.Phase == move.Preparing:
				s.Note = note
			}
		})
	}
	return note == ""
}
