package simtest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/testkit/history"
	"ringmain/internal/testkit/tier"
	"ringmain/resp"
)

// carelessMutant breaks a rule, by what Ringmain gets to see of its servers. Its functions may be nil.
type carelessMutant struct {
	// alters returns the text that a controller gets in place of a server's reply, or "" for a null.
	alters func(r *carelessRun, d *disk, request []string, text string) string
	// hidesStrays takes strays out of the replies to SCAN.
	hidesStrays bool
	// loads is called when a server is back. before is its previous marker.
	loads func(r *carelessRun, d *disk, before poolRecord)
	// marks is called when a server is about to get a marker.
	marks func(r *carelessRun, d *disk)
}

// mutantConn is a connection of a rerouter to a server.
type mutantConn struct {
	ioloop.Handler
	ioConn
	r       *carelessRun
	d       *disk
	copies  bool       // it is a copier's
	pending [][]string // the requests without a reply
}

func (r *carelessRun) tapMutant(_ ioloop.Loop, address string, h ioloop.Handler) ioloop.Handler {
	return &mutantConn{Handler: h, r: r, d: r.diskAt(address)}
}

func (c *mutantConn) Opened(conn ioloop.Conn, err error) {
	if err != nil {
		c.Handler.Opened(nil, err)
		return
	}
	c.ioConn = conn
	c.Handler.Opened(c, nil)
}

func (c *mutantConn) WritePieces(pieces [][]byte) { c.Write(bytes.Join(pieces, nil)) }

func (c *mutantConn) Write(b []byte) {
	c.ioConn.Write(b)
	c.copies = c.copies || bytes.Contains(b, []byte(peers.CopierSuffix))
	for len(b) > 0 && !c.copies {
		n, _ := element(b)
		c.pending = append(c.pending, stringsIn(history.Parse(b[:n])))
		b = b[n:]
	}
}

func stringsIn(array any) (words []string) {
	for _, word := range array.([]any) {
		words = append(words, word.(string))
	}
	return words
}

func (c *mutantConn) Data(b []byte) (used int) {
	for {
		n, err := element(b[used:])
		if n == 0 || err != nil {
			return used
		}
		c.Handler.Data(c.alter(b[used : used+n]))
		used += n
	}
}

// alter returns what Ringmain gets in place of a reply.
func (c *mutantConn) alter(reply []byte) []byte {
	m := &c.r.mutant
	if m.hidesStrays && scanReply.Match(reply) && (c.copies || !c.d.record.Leftovers) {
		parts := history.Parse(reply).([]any)
		keys := slices.DeleteFunc(stringsIn(parts[1]), func(key string) bool { return !c.d.owns(key) })
		cursor := parts[0].(string)
		return resp.AppendCommand(fmt.Appendf(nil, "*2\r\n$%d\r\n%s\r\n", len(cursor), cursor), keys...)
	}
	if m.alters == nil || c.copies || reply[0] == '>' || len(c.pending) == 0 {
		return reply
	}
	request := c.pending[0]
	c.pending = c.pending[1:]
	text, _ := resp.Bulk(reply)
	switch altered := m.alters(c.r, c.d, request, string(text)); altered {
	case string(text):
		return reply
	case "":
		return []byte("$-1\r\n")
	default:
		return fmt.Appendf(nil, "$%d\r\n%s\r\n", len(altered), altered)
	}
}

func asksForMarker(request []string) bool {
	return request[0] == "GET" && request[1] == state.MarkerKey
}

var (
	movesWord = regexp.MustCompile(` moves=[0-9a-f,]+| lacks`)
	scanReply = regexp.MustCompile(`^\*2\r\n\$\d+\r\n\d+\r\n\*`)
	runIDLine = regexp.MustCompile(`run_id:\w+`)
)

// ignoresName gives a loaded marker the names of the latest moves.
func ignoresName(r *carelessRun, d *disk, before poolRecord) {
	if m := d.record; m.text != "" && before.move() != "" {
		text := movesWord.ReplaceAllString(m.text, "")
		d.Set(0, state.MarkerKey, strings.Replace(text, " id="+m.id, " id="+m.id+" moves="+before.word("moves"), 1))
	}
}

// ignoresLacks lets a server keep its marker, whatever it loads.
func ignoresLacks(_ *carelessRun, d *disk, before poolRecord) {
	if before.text != "" {
		d.Set(0, state.MarkerKey, before.text)
	}
}

// skipsPin lets each handshake find the process that the controller has last asked for its run id on an open connection.
func skipsPin() func(*carelessRun, *disk, []string, string) string {
	known := map[*disk]string{}
	shaken := map[*disk]bool{}
	return func(_ *carelessRun, d *disk, request []string, text string) string {
		switch {
		case request[0] == "CLIENT" && request[1] == "SETNAME":
			shaken[d] = false
		case request[0] != "INFO" || len(request) < 2 || request[1] != "server":
		case shaken[d] || known[d] == "":
			shaken[d] = true
			known[d] = runIDLine.FindString(text)
		default:
			shaken[d] = true
			return runIDLine.ReplaceAllString(text, known[d])
		}
		return text
	}
}

// skipsConfirmation answers the reads of markers that follow a SCAN with the markers that were written.
func skipsConfirmation() func(*carelessRun, *disk, []string, string) string {
	written := map[*disk]string{}
	scanned := false
	return func(_ *carelessRun, d *disk, request []string, text string) string {
		switch {
		case asksForMarker(request) && scanned:
			return written[d]
		case request[0] == "SCAN":
			scanned = true
		case request[0] == "SET" && request[1] == state.MarkerKey:
			written[d] = request[2]
			scanned = false
		case request[0] == "UNLINK", request[0] == "CLIENT" && request[1] == "LIST":
			scanned = false
		}
		return text
	}
}

// ignoresIDs gives the neighbour's markers the id of the operator's pool.
func ignoresIDs(r *carelessRun, d *disk, request []string, text string) string {
	if asksForMarker(request) && d.neighbours {
		return strings.Replace(text, "id="+d.record.id, "id="+r.used, 1)
	}
	return text
}

// followsStrangeRecord makes the neighbour's record share its node with the file.
func followsStrangeRecord(r *carelessRun, d *disk, request []string, text string) string {
	if !asksForMarker(request) || !d.neighbours || text == "" {
		return text
	}
	for _, n := range r.nodes {
		if self := d.record.Layout.Servers[d.record.Self]; n.Address == d.Address() {
			return strings.Replace(text, `"name":"`+self.Name+`"`, `"name":"`+n.Name+`"`, 1)
		}
	}
	return text
}

// prefersPlan hides the markers of a sole proxy from a fleet.
func prefersPlan(r *carelessRun, _ *disk, request []string, text string) string {
	if asksForMarker(request) && r.shared && !strings.Contains(text, `"incarnation":"control-`) {
		return ""
	}
	return text
}

// dropsNote deletes the note on a retired server.
func dropsNote(_ *carelessRun, d *disk) {
	if d.record.isNote() {
		d.after = func() { d.Remove(0, state.MarkerKey) }
	}
}

// forgetsLeftovers takes the flag from the markers that a start reads, so that rehome finds leftovers as strays.
func forgetsLeftovers(_ *carelessRun, _ *disk, request []string, text string) string {
	if asksForMarker(request) && strings.Contains(text, `"leftovers":true,`) && !strings.Contains(text, `"phase"`) {
		return strings.Replace(strings.Replace(text, `"leftovers":true,`, "", 1), `","run_id"`, ` strays=1","run_id"`, 1)
	}
	return text
}

// hunt is a mutant, the runs in which it does harm, and the rule that the ledger must then find broken.
type hunt struct {
	name   string
	mutant func() carelessMutant
	runs   carelessCase
	broken error
}

func hunts() []hunt {
	kills := carelessCase{
		size: 2, deeds: []deed{resize, undoTheEdit, undoTheEdit}, trapped: []deed{killProxy}, maxTraps: 2, steps: []string{"SWEEP"},
	}
	typos := carelessCase{size: 2, neighbours: "xyz", deeds: []deed{mistype, correct, adoptBlindly}}
	lonelyTypos := typos
	lonelyTypos.size = 1
	typos.neighbours = "abc"
	altering := func(f func(*carelessRun, *disk, []string, string) string) func() carelessMutant {
		return func() carelessMutant { return carelessMutant{alters: f} }
	}
	return []hunt{
		{"leftovers count as strays", altering(forgetsLeftovers), kills, errWentHome},
		{"ids are ignored", altering(ignoresIDs), typos, errTrespass},
		{"a start follows a strange record", altering(followsStrangeRecord), lonelyTypos, errTrespass},
		{
			"the plan wins over a newer record", altering(prefersPlan),
			carelessCase{fleet: true, size: 2, deeds: []deed{otherTopology, resize}}, errNeedless,
		},
		{
			"the note on a retired server is ignored", func() carelessMutant { return carelessMutant{marks: dropsNote} },
			carelessCase{size: 1, deeds: []deed{replaceAll, rollBack, killProxy}}, errNewPool,
		},
	}
}

// huntSeeds limits the search for each mutant.
const huntSeeds = 500

func TestMistakesBesideACarelessOperatorAreCaught(t *testing.T) {
	for _, h := range hunts() {
		t.Run(h.name, func(t *testing.T) {
			if h.broken != errTrespass { // no script has a mutant for this promise
				tier.Long(t)
			}
			seed, err := firstFailure(huntSeeds, func(seed uint64, trace io.Writer) error {
				c := h.runs
				c.mutant = h.mutant()
				c.unrepaired = h.broken != errWentHome
				_, err := runCareless(seed, trace, c)
				if errors.Is(err, h.broken) {
					return err
				}
				return nil
			})
			if err == nil {
				t.Fatal("the mistake is not found")
			}
			t.Logf("seed %d: %.200v", seed, err)
			if _, err := runCareless(seed, nil, h.runs); err != nil {
				t.Errorf("seed %d also fails without the mistake: %v", seed, err)
			}
		})
	}
}

// takerIsWipedAt returns a script in which a new server restarts empty at a step of its move.
func takerIsWipedAt(step string) func(*carelessRun) error {
	return func(r *carelessRun) error {
		r.at(step, func() { r.load(r.disks[1], &dump{}, 0) })
		r.moveTo("a0", "b1")
		return nil
	}
}

// takerIsWipedBeforeItsMarker lets a new server restart empty after the switch, while the controller waits for the giver to confirm its
// marker. The taker's marker is next, and needs a new connection.
func takerIsWipedBeforeItsMarker(r *carelessRun) error {
	r.mutant.marks = func(r *carelessRun, giver *disk) {
		if giver != r.disks[0] || !giver.record.Leftovers || giver.record.Phase != "" {
			return
		}
		r.mutant.marks = nil
		r.load(r.disks[1], &dump{}, 0)
		r.w.Partition(giver.Address(), r.processes[0].host, true)
		r.chaos.After(r.between(50*time.Millisecond, 80*time.Millisecond), func() { r.w.Partition(giver.Address(), r.processes[0].host, false) })
	}
	r.moveTo("a0", "b1")
	return nil
}

// takerIsRestored lets node b join for the second time, and restart after the switch with its dump from the first time. The layout is
// the same as in the dump, but the values are newer.
func takerIsRestored(r *carelessRun) error {
	r.moveTo("a0", "b1")
	before := r.backUp()
	r.moveTo("a0")
	if _, err := r.eachKey(r.processes[0], carelessKeys, carelessKey, "+OK\r\n", "SET", "", "second"); err != nil {
		return err
	}
	r.at("SETTLE", func() { r.load(r.disks[1], before[1], 0) })
	r.moveTo("a0", "b1")
	return nil
}

// moveOntoStrays restores keys on node a that clients have deleted on node b. Then it asks for a move that makes node a their home.
func moveOntoStrays(r *carelessRun) error {
	p, before := r.processes[0], r.backUp()
	r.moveTo("a0", "b1")
	r.load(r.disks[0], before[0], 0)
	r.settleDown()
	if _, err := r.eachKey(p, carelessKeys, carelessKey, ":1\r\n", "DEL", ""); err != nil {
		return err
	}
	r.moveTo("a0")
	_, err := r.eachKey(p, carelessKeys, carelessKey, "$-1\r\n", "GET", "")
	return err
}

func TestMistakesInTheProofOfAMoveAreCaught(t *testing.T) {
	for name, c := range map[string]struct {
		mutant func() carelessMutant
		script func(*carelessRun) error
		broken error
	}{
		"the proof ignores the name of the move": {
			func() carelessMutant { return carelessMutant{loads: ignoresName} }, takerIsRestored, errLastCopy,
		},
		"an owner never lacks keys": {
			func() carelessMutant { return carelessMutant{loads: ignoresLacks} }, takerIsWipedAt("SETTLE"), errLastCopy,
		},
		"calls are not pinned to a process": {
			func() carelessMutant { return carelessMutant{alters: skipsPin()} }, takerIsWipedBeforeItsMarker, errLastCopy,
		},
		"markers are not confirmed before a deletion": {
			func() carelessMutant { return carelessMutant{alters: skipsConfirmation()} }, takerIsWipedAt("SWEEP"), errLastCopy,
		},
		"a move begins on strays": {func() carelessMutant { return carelessMutant{hidesStrays: true} }, moveOntoStrays, errStrayShown},
	} {
		t.Run(name, func(t *testing.T) {
			seed, err := firstFailure(50, func(seed uint64, trace io.Writer) error {
				return runCarelessScript(seed, trace, carelessCase{size: 1, unrepaired: true, mutant: c.mutant()}, c.script)
			})
			if !errors.Is(err, c.broken) {
				t.Fatalf("the mistake is not found: %v", err)
			}
			t.Logf("seed %d: %.200v", seed, err)
			if err := runCarelessScript(seed, nil, carelessCase{size: 1}, c.script); err != nil {
				t.Errorf("seed %d also fails without the mistake: %v", seed, err)
			}
		})
	}
}
