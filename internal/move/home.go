package move

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Source is a server whose strays go home.
type Source struct {
	// Server is the index in Job.Servers. The server must have Gives set.
	Server int
	// Outside is set if the server is not in the pool. All its keys count as strays, and none is deleted.
	Outside bool
	// Spared is set if its strays are only counted.
	Spared bool
	// Refuges are databases whose keys stay.
	Refuges []int
}

// Pass is a part of the strays of a source. Of two strays with one name, that of the earlier Pass goes home.
type Pass struct {
	// Source is an index in the sources.
	Source int
	// Has reports whether a key is in this part. It is nil if all are.
	Has func(key []byte) bool
}

func (p *Pass) has(key []byte) bool { return p.Has == nil || p.Has(key) }

// Homing copies strays to their servers while clients use these, in rounds. It never overwrites a key, and deletes none: its owner
// does that between the rounds. The owner calls BeginRound, Round until it has a result, and so on, all on one goroutine.
type Homing struct {
	c       *Copier
	sources []Source
	passes  []Pass
	preview bool

	// Only the goroutine of a round uses the next fields while it runs.
	report Strays
	homes  []StrayHome // for each server in Job.Servers
	// In a restore, files has an element for each source, and encodings one for each home. lane is that of the latest page of a burst.
	files     []*savedFile
	encodings []Encodings
	lane      int
	// restorePreview is nil except in the preview of a restore.
	restorePreview *restorePreview
	// turns has what remains to be scanned, in its order. It is nil before the first round.
	turns []turn
	round Round
	bytes int // of the names in round

	ended chan struct{} // closed when the round is complete
}

// turn is the scan of a database for a Pass.
type turn struct {
	pass     int // the index in Homing.passes
	source   int // that of the Pass
	database int
	cursor   string
	ended    bool
}

func (t *turn) advance(cursor string) { t.cursor, t.ended = cursor, cursor == "0" }

// Round is the result of a round of a Homing.
type Round struct {
	// Arrived has the strays of the pool's servers whose values are at home now, even if Err is set.
	Arrived []Arrived
	// Homes has the indexes of the servers that have these keys, and those from outside.
	Homes []int
	// Last is set if all sources have been scanned. After that, or after Err, there must be no further round.
	Last bool
	Err  error
}

// Arrived are keys in a database of the server with an index in Job.Servers.
type Arrived struct {
	Server, Database int
	Keys             []string
}

const (
	// roundBytes limits the memory for the names in a Round. Each name also costs arrivedCost.
	roundBytes  = 8 << 20
	arrivedCost = 24
	// maxTries limits how often the copy of a stray begins, if it changes meanwhile.
	maxTries = 3
)

// Homing returns the means to bring the strays of sources home, in the order of passes. It takes the place of Start. In the job,
// which must be Lossless, To finds the home of a key, and a home is Out unless it Takes. If preview is set, nothing is written.
func (c *Copier) Homing(sources []Source, passes []Pass, preview bool) *Homing {
	c.spares = true
	h := &Homing{c: c, sources: sources, passes: passes, preview: preview}
	for _, s := range c.job.Servers {
		h.homes = append(h.homes, StrayHome{Node: s.Name, Out: s.Out})
	}
	for _, s := range sources {
		h.report.Sources = append(h.report.Sources, StraySource{Node: c.job.Servers[s.Server].Name, Outside: s.Outside})
	}
	return h
}

// BeginRound begins a round, on another goroutine. If the move on the Board is cancelled, the round ends early.
func (h *Homing) BeginRound() {
	ended := make(chan struct{})
	h.ended = ended
	h.c.work.Go(func() {
		defer close(ended)
		h.runRound()
	})
}

// Round returns the result of the latest round, or nil while it runs. The result is valid until the next BeginRound.
func (h *Homing) Round() *Round {
	select {
	case <-h.ended:
		return &h.round
	default:
		return nil
	}
}

// Report returns what the rounds so far have found. None may be running.
func (h *Homing) Report() *Strays {
	report := h.report
	report.Clocks = h.wrongClocks()
	for i, home := range h.homes {
		if h.restorePreview != nil {
			h.estimate(i, &home)
		}
		if home.Keys > 0 || home.Fit != nil && home.Fit.All > 0 {
			report.Homes = append(report.Homes, home)
		}
	}
	return &report
}

func (h *Homing) runRound() {
	c := h.c
	h.round = Round{}
	h.bytes = 0
	if h.turns == nil {
		h.begin()
	}
	for len(h.turns) > 0 && h.bytes < roundBytes && c.failure() == nil && !c.host.Board.Cancelled() {
		switch at := &h.turns[0]; {
		case !h.isListed(at):
			h.scanSome(at)
		case h.preview:
			h.previewPage(at)
		default:
			h.sendBurst()
		}
		h.turns = slices.DeleteFunc(h.turns, func(t turn) bool { return t.ended })
	}
	h.closeFiles() // a restore has no Arrived keys, and so only one round
	h.round.Err = c.failure()
	h.round.Last = len(h.turns) == 0
}

// begin plans the turns, and copies the functions.
func (h *Homing) begin() {
	c := h.c
	h.turns = []turn{}
	total := int64(0)
	for k, pass := range h.passes {
		s := &h.sources[pass.Source]
		databases, keys := Databases(c.parties[s.Server].info("keyspace"))
		for n, database := range databases {
			if !slices.Contains(s.Refuges, database) {
				h.turns = append(h.turns, turn{pass: k, source: pass.Source, database: database, cursor: "0"})
				total += keys[n]
			}
		}
	}
	c.host.Board.Update(func(s *Status) { s.Total = total })
	if c.job.Restores {
		h.beginRestore()
	}
	if !h.preview {
		c.measureServers()
	}
	if !h.preview || c.job.Restores {
		h.addFunctions()
	}
}

func (h *Homing) beginRestore() {
	h.c.leavesOut = h.report.leaveOut
	for _, t := range h.c.takers {
		t.room.restores, t.room.isWide = true, t.widen()
	}
	h.greetFiles()
	h.compareClocks()
	if h.isDisjoint() { // see lanes
		slices.SortStableFunc(h.turns, func(a, b turn) int { return a.database - b.database })
	}
	if h.preview {
		h.beginRestorePreview()
	} else {
		h.grantOverdrafts()
	}
}

// addFunctions gives each home the libraries that it lacks, except in a preview. Like a key, a library comes from the first source that has it.
func (h *Homing) addFunctions() {
	c := h.c
	wanted := map[string]string{}
	for _, s := range slices.Backward(h.sources) {
		maps.Copy(wanted, c.parties[s.Server].libraries())
	}
	for _, t := range c.takers {
		has := t.libraries()
		for _, name := range slices.Sorted(maps.Keys(wanted)) {
			code, exists := has[name]
			if exists && code != wanted[name] && c.job.Restores {
				h.report.leaveOut(fmt.Sprintf("the library %.64q, because the pool has other code under its name (see FUNCTION DELETE)", name))
			}
			if exists || h.preview {
				continue
			}
			t.send("FUNCTION", "LOAD", wanted[name])
			refusal := t.result("FUNCTION LOAD")
			isTaken := strings.Contains(refusal, "already exists") // by now, or its function in another library
			if isTaken && c.job.Restores {
				h.report.leaveOut(fmt.Sprintf("the library %.64q (%.100s)", name, refusal))
			}
			if refusal != "" && !isTaken {
				t.stop(Impossible("node %q does not take the library %.64q (%.160s)%s",
					t.Name, name, refusal, c.adviseOn("library", ": delete the library, or use a server that takes it")))
			}
		}
	}
}

// scanSome brings the next strays of a turn home.
func (h *Homing) scanSome(at *turn) {
	c := h.c
	g := c.parties[h.sources[at.source].Server]
	g.mustUse(at.database)
	cursor, keys := g.mustPage("SCAN", g.do("SCAN", at.cursor, "COUNT", strconv.Itoa(c.pageKeys())))
	at.advance(cursor)
	examined := len(keys)
	keys = slices.DeleteFunc(keys, func(key string) bool {
		return Belongs(key, g.index, c.job.To) || !h.passes[at.pass].has([]byte(key))
	})
	if h.sources[at.source].Spared {
		h.report.Sources[at.source].Keys += int64(len(keys))
		h.report.Sources[at.source].Spared += int64(len(keys))
		keys = nil
	}
	h.bringAll(at, keys)
	c.host.Board.Update(func(s *Status) { s.Examined += int64(examined) })
	c.spend(float64(examined) * ExamineCost)
}

// bringAll deals with strays of a turn. No reply may be pending.
func (h *Homing) bringAll(at *turn, keys []string) {
	c := h.c
	g := c.parties[h.sources[at.source].Server]
	g.mustUse(at.database)
	for try := 0; len(keys) > 0 && c.failure() == nil; try++ {
		if try == maxTries {
			g.stop(Impossible("%s on node %q keeps changing while it is copied: stop the client that writes to it there", named(keys[0]), g.Name))
			return
		}
		keys = h.bring(at, keys)
	}
}

// bring deals with strays of a turn. It returns those that must be tried again.
func (h *Homing) bring(at *turn, keys []string) (again []string) {
	c := h.c
	g := c.parties[h.sources[at.source].Server]
	items := h.inspect(at, keys)
	h.findRivals(at, items)
	if !h.preview {
		h.place(g, items)
	}
	c.compare(g, items)
	if h.restorePreview != nil {
		h.previewKeys(at.source, items)
	}
	if c.failure() != nil { // replies are missing, so no outcome is certain
		return nil
	}
	arrived := Arrived{Server: g.index, Database: at.database}
	for _, it := range items {
		if it.gone {
			again = append(again, it.key)
			continue
		}
		h.count(at, it)
		if h.preview || it.differs {
			continue
		}
		h.noteHome(it.to.index)
		if !h.sources[at.source].Outside {
			arrived.Keys = append(arrived.Keys, it.key)
			h.bytes += len(it.key) + arrivedCost
		}
	}
	if len(arrived.Keys) > 0 {
		h.round.Arrived = append(h.round.Arrived, arrived)
	}
	return again
}

// inspect returns the strays that exist and whose homes are in use, with their types and sizes. It leaves the homes in the database.
func (h *Homing) inspect(at *turn, keys []string) (items []*item) {
	c := h.c
	g := c.parties[h.sources[at.source].Server]
	for _, key := range keys {
		home := c.job.To([]byte(key))
		if !c.job.Servers[home].Takes {
			h.report.Sources[at.source].Keys++
			h.report.Sources[at.source].Waiting++
			h.homes[home].Keys++
			continue
		}
		items = append(items, &item{key: key, from: g, to: c.parties[home], database: at.database})
		g.send("TYPE", key)
		if c.job.Restores { // no client waits for this server, and five samples can be wrong by any factor
			g.send("MEMORY", "USAGE", key, "SAMPLES", "0")
		} else {
			g.send("MEMORY", "USAGE", key)
		}
		if g.ttlExcess > 0 {
			g.send("PTTL", key)
		}
	}
	for _, it := range items {
		it.kind = g.expect("TYPE").text()
		it.size = g.expect("MEMORY USAGE").number()
		it.ownSize = it.size
		if g.ttlExcess > 0 {
			if ttl := g.expect("PTTL").number(); ttl >= 0 && ttl <= g.ttlExcess {
				it.kind = "none"
			}
		}
	}
	items = slices.DeleteFunc(items, func(it *item) bool { return it.kind == "none" })
	for _, it := range items {
		if refusal := it.to.useWithReplicas(at.database); refusal != "" {
			c.forget(it, fmt.Sprintf(noDatabase, at.database, refusal))
			return nil
		}
	}
	return items
}

// findRivals finds the strays whose places are taken. In a preview, earlier passes have not given their keys yet, so it asks them, too.
func (h *Homing) findRivals(at *turn, items []*item) {
	c := h.c
	c.askForRivals(items, func(it *item) *party { return it.to })
	if !h.preview || h.isDisjoint() {
		return
	}
	for _, pass := range h.passes[:at.pass] {
		s := &h.sources[pass.Source]
		p := c.parties[s.Server]
		if pass.Source == at.source || s.Spared || slices.Contains(s.Refuges, at.database) || p.use(at.database) != "" {
			continue
		}
		c.askForRivals(items, func(it *item) *party {
			if it.isRepeated || !pass.has([]byte(it.key)) {
				return nil
			}
			return p
		})
	}
}

// askForRivals sets the rivals of strays. where returns the server to ask about a stray, or nil.
func (c *Copier) askForRivals(items []*item, where func(*item) *party) {
	asked := make([]*party, len(items))
	for n, it := range items {
		asked[n] = where(it)
		if asked[n] != nil {
			asked[n].send("TYPE", it.key)
		}
	}
	c.flushAll()
	for n, it := range items {
		if p := asked[n]; p != nil && p.expect("TYPE").text() != "none" {
			it.rival = cmp.Or(it.rival, p)
			it.isRepeated = p != it.to
		}
	}
}

// count adds the outcome for a stray to the report.
func (h *Homing) count(at *turn, it *item) {
	if it.rival == nil {
		h.countCopied(at.source, it.to.index)
		return
	}
	counts := &h.report.Sources[at.source]
	counts.Keys++
	if !it.differs {
		counts.Equal++
		return
	}
	counts.Conflicts++
	example := it.key
	if h.c.job.Restores { // the operator has to find the key
		example = fmt.Sprintf("%.32s (%s in database %d)", it.key, it.kind, at.database)
	}
	h.report.AddExample(at.source, example)
}

func (h *Homing) countCopied(source, home int) {
	h.report.Sources[source].Keys++
	h.report.Sources[source].Copied++
	h.homes[home].Keys++
}

// noteHome adds a server to Round.Homes.
func (h *Homing) noteHome(home int) {
	if !slices.Contains(h.round.Homes, home) {
		h.round.Homes = append(h.round.Homes, home)
	}
}
