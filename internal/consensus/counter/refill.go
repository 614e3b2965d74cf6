package counter

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/consensus/voting"
)

const (
	// The repair copies the registers in pages. pageSize is the approximate number of registers in a page. A server needs
	// about a millisecond for a request about a whole page, and executes nothing else in the meantime.
	pageSize = 500
	// If a request fails, the repair sends it again after refillPause. After refillTries failures of the same request,
	// the whole repair fails.
	refillTries = 20
	refillPause = 100 * time.Millisecond
	// refillDeadline is the maximum time for an agreement of the servers on the state of one register.
	refillDeadline = 2 * time.Second
)

// Refill is the repair of a server that has lost its data. It copies all counters and texts from the other servers.
// Clients continue to use the other servers in the meantime. Each counter and each text has a key of its own on the
// servers, which is called its register.
//
// The server may have forgotten which ballots it has promised. So the repair first allocates a new epoch: a range of
// ballots that are higher than all earlier ballots. The server promises the first ballot of this epoch, the floor, for
// all registers. From then on, it refuses all lower ballots.
//
// The server may also have forgotten states that it has accepted. So a majority of the other servers agrees on the
// state of each register again. Otherwise, the registers could later return to a state that only the repaired server
// had accepted. After this agreement, the repair writes the state to the repaired server.
type Refill struct {
	e      *Engine
	server int    // the server under repair
	mark   string // a value on this server that identifies the repair; if it is gone, another repair has begun, or the server was emptied again
	floor  string // the ballot that this server promises for all registers, encoded
	done   func(error)
	ended  bool

	sources  []int // servers whose registers the repair must still copy
	cursor   string
	process  string   // run id of the current source; if the source is restarted, the field cursor is no longer valid
	pageKeys int      // number of registers in the current page that must be copied
	texts    []string // registers with a text that must still be copied, one at a time, because texts can be large
	keys     []string // registers that are ready to be written to the server under repair
	records  []string // for each register in keys, its accepted ballot and its state
	copied   int      // number of registers that were written to the server under repair
}

// Refill starts to copy all registers to a server that has lost its data. The caller must first store the mark on this
// server. The mark is a random value for this repair, and every request to the server checks it. At the end of the
// repair, the Engine calls done on the event loop. If there is no error, the caller then gives the server an identity,
// so that it can vote again.
//
// If the mark is gone, the error is voting.RepairLost: the server was emptied again, or another proxy repairs it.
func (e *Engine) Refill(server int, mark string, done func(error)) *Refill {
	r := &Refill{e: e, server: server, mark: mark, done: done}
	// If an earlier repair of this server has failed, use the floor of that repair again. Otherwise, each attempt would
	// use up an epoch, and the number of epochs is limited.
	r.call(server, begunScript, nil, []string{mark}, func(v []voting.Value) {
		if len(v) > 0 && len(v[0].Text) == ballotLen {
			r.floor = v[0].Text
			r.chooseSources(true, 1)
			return
		}
		r.allocateEpoch(1)
	})
	return r
}

// Copied returns the number of registers copied so far.
func (r *Refill) Copied() int { return r.copied }

// Stop ends the repair without calling done.
func (r *Refill) Stop() { r.ended = true }

// end ends the repair and calls done, unless the repair has already ended.
func (r *Refill) end(err error) {
	if !r.ended {
		r.ended = true
		r.done(err)
	}
}

// retry is called when a step has failed. After a pause, it calls f, which repeats the step. But after too many
// attempts, or if the mark is gone, retry ends the repair with an error. reason says why the step has failed. tries is
// the number of attempts so far.
func (r *Refill) retry(tries int, reason string, f func()) {
	switch {
	case r.ended:
	case reason == voting.RepairLost || tries >= refillTries:
		r.end(errors.New(reason))
	default:
		r.e.clock.After(r.e.refillPause, func() {
			if !r.ended {
				f()
			}
		})
	}
}

// call runs a script on a server, and passes the result to onResult. If the server does not execute the script, call
// tries again, and ends the repair after too many failures. For scripts of the kind voting.Refill, the last element of
// args must be the mark of the repair.
func (r *Refill) call(server int, s *voting.Script, keys, args []string, onResult func([]voting.Value)) {
	r.attemptCall(1, server, s, keys, args, onResult)
}

// attemptCall makes one attempt to run the script for call. tries is the number of this attempt.
func (r *Refill) attemptCall(tries, server int, s *voting.Script, keys, args []string, onResult func([]voting.Value)) {
	r.e.servers.Call(voting.Call{Server: server, Script: s, Keys: keys, Args: args}, func(a voting.Answer) {
		switch {
		case r.ended:
		case a.Outcome == voting.Done:
			onResult(a.Values)
		default:
			r.retry(tries, a.Reason, func() { r.attemptCall(tries+1, server, s, keys, args, onResult) })
		}
	})
}

// allocateEpoch gets the number of a new epoch from the other servers. The server under repair then promises the floor,
// which is the first ballot of this epoch, for all registers.
func (r *Refill) allocateEpoch(tries int) {
	r.e.submit([]byte(epochRegister), &r.e.refills, operation{op: opAdd, arg: 1, onResult: func(n result) {
		switch {
		case r.ended:
		case n.kind == isError:
			r.retry(tries, n.text, func() { r.allocateEpoch(tries + 1) })
		case n.n <= 0 || n.n > voting.MaxEpochs:
			r.e.stats.Epochs = voting.MaxEpochs
			r.end(errors.New("there are no more epochs"))
		default:
			r.floor, r.e.stats.Epochs = ballot{uint64(n.n) << epochBits, 0}.String(), int(n.n)
			r.call(r.server, floorScript, nil, []string{r.floor, r.mark}, func([]voting.Value) { r.chooseSources(false, 1) })
		}
	}})
}

// chooseSources shuts out the earlier servers of the seat, and begins to copy from the servers that it has told: the sources. Every
// majority includes one of them, and an earlier server only counts with the votes that this source has given before. So together, the
// sources have every register that a majority has stored. isResumed is set if the floor is that of an earlier attempt.
func (r *Refill) chooseSources(isResumed bool, tries int) {
	floor, _ := parseBallot(r.floor)
	r.e.servers.Supersede(r.server, int(floor.n>>epochBits), func(told []int, err error) {
		switch {
		case r.ended:
		case err == nil:
			r.sources = slices.Sorted(slices.Values(told))
			r.nextSource()
		case !errors.Is(err, voting.ErrLaterRepair):
			r.retry(tries, err.Error(), func() { r.chooseSources(isResumed, tries+1) })
		case isResumed: // the other server may have voted since, and a higher floor has all registers copied again
			r.allocateEpoch(1)
		default:
			r.end(err)
		}
	})
}

// nextSource begins to copy from the first of the remaining sources. If no source remains, all registers have been
// copied.
func (r *Refill) nextSource() {
	if len(r.sources) == 0 {
		r.call(r.server, filledScript, nil, []string{r.mark}, func([]voting.Value) { r.end(nil) })
		return
	}
	r.cursor, r.process = "0", ""
	r.requestPage()
}

// requestPage requests the names of the next registers.
func (r *Refill) requestPage() {
	r.call(r.sources[0], scanScript, nil, []string{r.cursor, strconv.Itoa(pageSize)}, func(v []voting.Value) {
		if len(v) < 2 {
			r.end(errors.New("unexpected answer from a server"))
			return
		}
		process, cursor := v[0].Text, v[1].Text
		if r.process != "" && r.process != process { // the source was restarted, so its cursor is not valid
			r.nextSource()
			return
		}
		r.process, r.cursor = process, cursor
		names := make([]string, 0, len(v)-2)
		for _, name := range v[2:] {
			names = append(names, name.Text)
		}
		r.selectMissing(names)
	})
}

// selectMissing finds out which of the registers are missing on the server under repair, and copies only these. The
// server may already have the others, because several sources have the same registers, and because a scan can return a
// name twice.
func (r *Refill) selectMissing(names []string) {
	if len(names) == 0 {
		r.nextPage()
		return
	}
	r.call(r.server, missingScript, names, []string{r.floor, r.mark}, func(v []voting.Value) {
		if len(v) == 0 {
			r.nextPage()
			return
		}
		missing := make([]string, 0, len(v))
		for _, name := range v {
			if strings.HasPrefix(name.Text, textRegister) {
				r.texts = append(r.texts, name.Text)
			} else {
				missing = append(missing, name.Text)
			}
		}
		if len(missing) == 0 {
			r.nextPage()
			return
		}
		r.requestPromises(missing)
	})
}

// requestPromises asks all servers to promise a new ballot for the given registers. Their answers also contain the
// states that they have accepted.
func (r *Refill) requestPromises(names []string) {
	e := r.e
	r.keys, r.records, r.pageKeys = make([]string, 0, len(names)), make([]string, 0, len(names)), len(names)
	n, ok := addToBallot(e.highestBallot, 1)
	if !ok {
		r.end(errors.New("the ballots are used up"))
		return
	}
	e.highestBallot = n
	newBallot := ballot{n, e.incarnation}.String()
	all := make([]promises, len(names))
	r.ask(promiseScript, names, []string{newBallot}, func(v []voting.Value) {
		if len(v) == 2*len(names) {
			for i := range all {
				all[i].add(e, v[2*i], v[2*i+1])
			}
		}
	}, func() { r.promised(newBallot, names, all) })
}

// ask runs a script on all servers, and calls onAnswer for each of them with the values that the script returns. If a
// server has not executed the script, there are no values. After the last answer, ask calls onEnd.
func (r *Refill) ask(s *voting.Script, keys, args []string, onAnswer func([]voting.Value), onEnd func()) {
	awaited := r.e.servers.Len()
	for i := range awaited {
		r.e.servers.Call(voting.Call{Server: i, Script: s, Keys: keys, Args: args}, func(a voting.Answer) {
			onAnswer(a.Values)
			if awaited--; awaited == 0 && !r.ended {
				onEnd()
			}
		})
	}
}

// promises has the answers of the servers to a request to promise a new ballot, for one register.
type promises struct {
	n       int     // number of servers that have promised the ballot
	tallies []tally // the states that these servers had accepted before
}

// add adds the answer of one server. code and text are the values that promiseScript returns for the register.
func (p *promises) add(e *Engine, code, text voting.Value) {
	switch code.Int {
	case succeeded:
		if b, state, ok := splitRecord(text.Text); ok {
			p.tallies = addToTally(p.tallies, b, state)
			p.n++
		}
	case rejected:
		if b, ok := parseBallot(text.Text); ok {
			e.highestBallot = max(e.highestBallot, b.n)
		}
	}
}

// promised is called when all servers have answered the request from requestPromises. all[i] has their answers about
// the register names[i]. If a majority has accepted the same state of a register, this state can be copied. Otherwise,
// promised asks the servers to accept the latest state again, with the new ballot.
func (r *Refill) promised(newBallot string, names []string, all []promises) {
	var rest []string // the registers that agreeOnRest must handle
	var toPropose, records []string
	for i, name := range names {
		p := &all[i]
		if p.n < r.e.majority {
			rest = append(rest, name)
			continue
		}
		last := highest(p.tallies)
		switch _, ok := parseState(last.text); {
		case last.n >= r.e.majority:
			r.markReady(name, last.ballot.String()+last.text)
		case ok:
			toPropose, records = append(toPropose, name), append(records, newBallot+last.text)
		default:
			rest = append(rest, name)
		}
	}
	if len(toPropose) == 0 {
		r.agreeOnRest(rest)
		return
	}
	r.propose(newBallot, toPropose, records, rest)
}

// propose asks all servers to accept a state for each register in names. For each of these registers, records has the
// new ballot, followed by the state. rest has the other registers of the page. They are passed on to agreeOnRest.
func (r *Refill) propose(newBallot string, names, records, rest []string) {
	accepted := make([]int, len(names)) // for each register, the number of servers that have accepted the record
	count := func(v []voting.Value) {
		if len(v) == len(names) {
			for i := range v {
				accepted[i] += int(oneIf(v[i].Int == succeeded))
			}
		}
	}
	r.ask(proposeScript, names, append([]string{newBallot}, records...), count, func() {
		for i, name := range names {
			if accepted[i] >= r.e.majority {
				r.markReady(name, records[i])
			} else {
				rest = append(rest, name)
			}
		}
		r.agreeOnRest(rest)
	})
}

// markReady is called when a register can be written to the server under repair. record is the accepted ballot of the
// register, followed by the state.
func (r *Refill) markReady(name, record string) {
	r.keys, r.records = append(r.keys, name), append(r.records, record)
}

// agreeOnRest makes the servers agree on the state of each register in rest, with a separate round for each. These are
// the registers of the page that are not ready yet. When all of them are ready, the page is written.
func (r *Refill) agreeOnRest(rest []string) {
	for _, name := range rest {
		r.agree(name, 1)
	}
	if len(rest) == 0 {
		r.write()
	}
}

// agree makes the servers agree on the state of one register. If this was the last register of the page, agree writes
// the page.
func (r *Refill) agree(name string, tries int) {
	r.e.submit([]byte(name), &r.e.refills, operation{op: opCopy, onResult: func(found result) {
		switch {
		case r.ended:
			return
		case found.kind == isError:
			r.retry(tries, name+": "+found.text, func() { r.agree(name, tries+1) })
			return
		}
		r.markReady(name, found.text)
		if len(r.keys) == r.pageKeys {
			r.write()
		}
	}})
}

// write sends the registers of the page to the server under repair.
func (r *Refill) write() {
	args := append(append([]string{r.floor}, r.records...), r.mark)
	r.call(r.server, copyScript, r.keys, args, func([]voting.Value) {
		r.copied += len(r.keys)
		r.keys, r.records = nil, nil // do not reuse the memory, because a repeated request may still be using it
		r.nextPage()
	})
}

// nextPage is called when a page was copied. First, it copies the texts of this page, one at a time. Then it requests
// the next page of the same source. After the last page, it continues with the next source.
func (r *Refill) nextPage() {
	if n := len(r.texts); n > 0 {
		name := r.texts[n-1]
		r.texts = r.texts[:n-1]
		r.requestPromises([]string{name})
		return
	}
	if r.cursor != "0" {
		r.requestPage()
		return
	}
	r.sources = r.sources[1:]
	r.nextSource()
}
