package coordination

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/state"
)

// This file removes the entries of dead holders. A mistake is harmless: the roster gets a new id, and the holder enters again.

// pruning is the state of the search for dead holders on one server.
type pruning struct {
	due  time.Duration
	size int // the number of entries at the latest search
	// suspects has the entries without a live connection at that time. A holder may just have been connecting again.
	suspects entries
}

// entries has the entries of a roster, by holder.
type entries map[string]state.RosterEntry

// maxHolderIdle is the number of seconds after which a holder's connection without a command counts as dead.
const maxHolderIdle = 3

// maxPruneTurns is the number of servers that take turns: a dead holder shows on any of them.
const maxPruneTurns = 3

// nextSearch returns the time of a server's next search. Some server has its turn every five permits, or less often with large rosters,
// so that the cost for each second is bounded.
func (c *Coordinator) nextSearch(server int) time.Duration {
	k, now := &c.known[server], c.clock()
	if len(k.suspects) > 0 {
		return now + c.set.Permit
	}
	var place, turns time.Duration = 0, 1
	for other := range c.plan.Servers {
		if other != server && c.mayTendRoster(other) {
			if turns = min(turns+1, maxPruneTurns); other < server {
				place++
			}
		}
	}
	pause := 5 * c.set.Permit * time.Duration(1+k.size/200)
	round := turns * pause
	return now + round - (now+round-place%turns*pause)%round
}

// pruneDead removes the holders that have had no live connection twice in a row. A first suspect ends the other servers' pauses.
func (c *Coordinator) pruneDead(server int) {
	k := &c.known[server]
	before, id := k.suspects, k.id
	dead := c.disconnected(server, c.readEntries(server))
	k.suspects = maps.Clone(dead)
	maps.DeleteFunc(dead, func(holder string, e state.RosterEntry) bool {
		was, isSuspect := before[holder]
		return !isSuspect || was != e
	})
	maps.DeleteFunc(k.suspects, func(holder string, _ state.RosterEntry) bool { _, is := dead[holder]; return is })
	c.prune(server, id, dead)
	k.due = c.nextSearch(server)
	for other := range c.plan.Servers {
		if len(before) == 0 && len(k.suspects) > 0 && len(c.known[other].suspects) == 0 {
			c.known[other].due = 0
		}
	}
}

// pruneLagging removes the holders that do not follow an announcement, or only those of them without a live connection.
func (c *Coordinator) pruneLagging(server int, p *state.Plan, onlyDead bool) {
	id, lagging := c.known[server].id, c.readEntries(server)
	maps.DeleteFunc(lagging, func(_ string, e state.RosterEntry) bool { return e.Follows(p) })
	if onlyDead {
		lagging = c.disconnected(server, lagging)
	}
	c.prune(server, id, lagging)
}

// maxRosterPages limits the replies that readEntries reads.
const maxRosterPages = 20

// readEntries returns the entries of a server's roster. After an error, some are missing.
func (c *Coordinator) readEntries(server int) entries {
	found := entries{}
	for page, err := range c.inRefuge(c.ctx, server).HScan(state.RosterKey) {
		if err != nil {
			return found
		}
		for pair := range slices.Chunk(page.Keys, 2) {
			if len(pair) == 2 && pair[0] != state.RosterID {
				found[pair[0]] = state.ParseRosterEntry(pair[1])
			}
		}
		if page.Number == maxRosterPages {
			break
		}
	}
	c.known[server].size = len(found)
	return found
}

// disconnected returns those entries whose connections have ended or are idle, as far as the server tells.
func (c *Coordinator) disconnected(server int, all entries) entries {
	args, live := []string{"CLIENT", "LIST", "ID"}, map[string]bool{"0": true}
	for _, holder := range slices.Sorted(maps.Keys(all)) {
		if client := all[holder].Client; client != 0 {
			args = append(args, strconv.FormatInt(client, 10))
		}
	}
	if len(args) == 3 {
		return nil
	}
	list, err := c.inRefuge(c.ctx, server).Text(args...)
	if err != nil {
		return nil
	}
	for _, conn := range peers.ConnsIn(list) {
		live[conn.ID] = conn.Idle <= maxHolderIdle
	}
	maps.DeleteFunc(all, func(_ string, e state.RosterEntry) bool { return live[strconv.FormatInt(e.Client, 10)] })
	return all
}

// prune removes entries from the roster with an id.
func (c *Coordinator) prune(server int, id string, dead entries) {
	k := &c.known[server]
	if len(dead) == 0 || id == "" || k.id != id {
		return
	}
	runID, _, _ := strings.Cut(id, " ")
	args := []string{"EVAL", state.PruneRoster, "1", state.RosterKey, id, runID + " " + c.newRosterID()}
	next, _ := c.inRefuge(c.ctx, server).Text(append(args, slices.Sorted(maps.Keys(dead))...)...)
	if k.id == id {
		c.learnRoster(server, next)
		k.isChecked = k.isChecked && next != "" // after an error, the id is unknown
	}
}
