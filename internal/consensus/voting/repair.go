package voting

import (
	"slices"
	"strconv"
	"time"

	"ringmain/resp"
)

// RefillTask controls the copying of data to a server under repair. The copying has already begun.
type RefillTask interface {
	// Copied is the number of registers copied so far.
	Copied() int
	// Stop ends the copying without calling done.
	Stop()
}

const (
	// If a repair fails, or if another proxy is repairing the server, this proxy waits for minRepairPause before it tries
	// again. With each further failure on the same server, the pause doubles, up to maxRepairPause. The pauses are
	// necessary because each attempt writes to the log, and can use up one of the 65,535 epochs of counters.
	minRepairPause = 3 * time.Second
	maxRepairPause = time.Minute
	// During a repair, Ringmain extends the life of the mark each time renewEvery has passed. The scripts that copy data
	// also extend the life of the mark.
	renewEvery = 2 * time.Second
)

// repair copies the data of a quorum to a server that has lost its data. The server does not take part in the quorum until
// the repair has ended.
//
// The repair puts a mark on the server. The mark keeps other proxies from repairing the server at the same time. If the mark
// disappears, the server was emptied again.
type repair struct {
	s     *server
	epoch uint64        // server.epoch when the repair began; if server.epoch is different now, the server was restarted
	turns turns         // those of Set.seats when the repair began
	mark  string        // random; stored on the server under RepairKey
	began time.Duration // monotonic time
	copy  RefillTask
	renew Timer
}

// If a server has lost its data and a majority of the servers is intact, startRepair begins to repair the server. If
// several servers have lost their data, startRepair selects the server that has waited longest. So if the repair of one
// server always fails, the other servers are still repaired.
func (q *Set) startRepair() {
	if q.Refill == nil || q.Persistence != FsyncAlways || q.repair != nil {
		return
	}
	var lost *server
	for _, s := range q.servers {
		switch {
		case q.Link.Down(s.index) != "":
		case s.problem != noIdentity && s.problem != hasData:
			// Repair only servers with the problem noIdentity or hasData. A server with hasData is not empty, so its
			// repair fails. But somebody may have emptied it since the last examination, so Ringmain tries again.
		case !q.isVacated(s.index):
		case s.nextRepair <= s.now() && (lost == nil || s.nextRepair < lost.nextRepair):
			lost = s
		}
	}
	if lost == nil {
		return
	}
	r := &repair{s: lost, epoch: lost.epoch, turns: q.seats.turns, mark: q.Random(), began: lost.now()}
	q.repair = r
	q.send(lost.index, r.handleMark, "EVAL", takeMark, "5", RepairKey, IdentityKey, SettingsKey, initKey, unfinishedRepairKey,
		r.mark, strconv.FormatInt(RepairHold.Milliseconds(), 10), q.Hash, q.set)
}

// handleMark is called with the answer to the script takeMark. If this proxy has put its mark on the server, handleMark
// begins to copy the data.
func (r *repair) handleMark(reply []byte, failed string) {
	q := r.s.q
	answer, ok := resp.Integer(reply)
	text, refused := resp.ErrorText(reply)
	switch {
	case q.repair != r:
	case r.s.epoch != r.epoch:
		r.fail(restarted)
	case failed != "":
		r.fail(failed)
	case refused:
		r.fail("refuses the mark of a repair: " + string(text))
	case !ok:
		r.fail(unexpectedAnswer)
	case answer == markForeign:
		r.s.unknownData, r.s.problem = true, hasData
		r.end()
		r.s.logState()
	case q.Refill == nil: // a reload has turned repairs off meanwhile
		r.end()
	case answer != markTaken: // another proxy is repairing the server, or has repaired it
		r.end()
		r.s.examine()
	default:
		r.s.unknownData, r.s.problem = false, noIdentity
		r.renewLater()
		r.copy = q.Refill(r.s.index, r.mark, r.endCopy)
		r.s.logState()
	}
}

const restarted = "was restarted meanwhile"

const hasData = "has no identity, but unknown data: check its address. If nobody needs its keys, delete them all (FLUSHALL) to have it repaired"

const unexpectedAnswer = "sent an unexpected answer"

// Results of takeMark. The script returns 0 if another proxy is repairing the server, or has repaired it.
const (
	markTaken   = 1 // this proxy repairs the server
	markForeign = 3 // the server has data that possibly belongs to another application
)

// unfinishedRepairKey contains the name of the quorum (Identity.Set). This key exists from the first attempt to repair
// the server until an attempt succeeds. If a server without an identity has data, but neither this key nor initKey, the
// data possibly belongs to another application. So Ringmain does not repair this server.
const unfinishedRepairKey = "__ringmain:mending"

// takeMark puts the mark of a repair on a server. ARGV: the mark; the life of the mark in milliseconds; the hash of the
// settings; the name of the quorum (Identity.Set).
const takeMark = `if redis.call('EXISTS', KEYS[2]) == 1 then return 0 end
local begun = redis.call('MGET', KEYS[4], KEYS[5])
if redis.call('DBSIZE') > 0 and begun[1] ~= ARGV[4] and begun[2] ~= ARGV[4] then return 3 end
if not redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then return 0 end
redis.call('MSET', KEYS[3], ARGV[3], KEYS[5], ARGV[4])
redis.call('DEL', KEYS[4])
return 1
`

var renewScript = NewScript("renew", Refill, "return {}")

// renewLater schedules the next extension of the mark's life.
func (r *repair) renewLater() {
	q := r.s.q
	r.renew = q.Clock.After(renewEvery, func() {
		if q.repair != r {
			return
		}
		q.Log.Info("server of a quorum is being repaired", "quorum", q.Name, "server", r.s.name, "registers", r.registers())
		q.Call(Call{Server: r.s.index, Script: renewScript, Args: []string{r.mark}}, func(Answer) {})
		r.renewLater()
	})
}

func (r *repair) registers() int {
	if r.copy == nil {
		return 0
	}
	return r.copy.Copied()
}

// endCopy is called when the copying of data has ended. If err is nil, endCopy gives the server a new identity.
func (r *repair) endCopy(err error) {
	s, q := r.s, r.s.q
	switch {
	case q.repair != r:
		return
	case err != nil:
		r.fail(err.Error())
		return
	case s.epoch != r.epoch:
		r.fail(restarted)
		return
	case !slices.Equal(q.seats.turns, r.turns) || !q.isVacated(s.index):
		r.fail("the other servers have been changed or lost meanwhile")
		return
	}
	id := Identity{Set: q.set, Index: s.index, Nodes: q.Nodes, Generation: q.Random()}
	q.send(s.index, r.finished, "EVAL", finish, "7", RepairKey, IdentityKey, SettingsKey, QuarantineKey, unfinishedRepairKey, TermsKey, SeatsKey,
		r.mark, id.String(), q.Hash, strconv.FormatInt(q.quarantineTime().Milliseconds(), 10), q.Terms, q.seats.String(), q.repairs.String())
}

// The script finish gives a server its new identity if the mark of the repair is still there. ARGV: the mark; the
// identity; the hash of the settings; the quarantine in milliseconds; the terms; the seats, or ""; the repairs.
const finish = `if redis.call('GET', KEYS[1]) ~= ARGV[1] or redis.call('EXISTS', KEYS[2]) == 1 then return 0 end
redis.call('MSET', KEYS[2], ARGV[2], KEYS[3], ARGV[3], KEYS[6], ARGV[5], '` + RepairsKey + `', ARGV[7])
if ARGV[6] ~= '' then redis.call('SET', KEYS[7], ARGV[6]) end
if tonumber(ARGV[4]) > 0 then redis.call('SET', KEYS[4], '1', 'PX', ARGV[4]) end
redis.call('DEL', KEYS[1], KEYS[5])
return 1
`

// finished handles the answer to the script finish, and ends the repair. If there is no answer, Ringmain learns from
// the next examination whether the server has got its new identity.
func (r *repair) finished(reply []byte, failed string) {
	s, q := r.s, r.s.q
	if q.repair != r {
		return
	}
	done, _ := resp.Integer(reply)
	switch {
	case done == 1:
		s.failedRepairs = 0
		q.Log.Info("server of a quorum is repaired", "quorum", q.Name, "server", s.name, "registers", r.registers(),
			"after", (s.now() - r.began).Round(time.Millisecond))
		q.Repaired++
		r.end()
	case failed == "":
		r.fail(RepairLost)
	default:
		r.fail(failed)
	}
	s.examine()
}

// fail ends the repair, and logs the reason. Another attempt follows later.
func (r *repair) fail(reason string) {
	q := r.s.q
	if q.repair == r {
		if reason != RepairLost && reason != restarted {
			r.s.failedRepairs++
		}
		q.Log.Warn("server of a quorum is not repaired: another attempt follows", "quorum", q.Name, "server", r.s.name, "because", reason)
	}
	r.end()
}

// end ends the repair, successful or not.
func (r *repair) end() {
	q := r.s.q
	if q.repair != r {
		return
	}
	q.repair = nil
	r.s.nextRepair = r.s.now() + min(minRepairPause<<min(max(r.s.failedRepairs-1, 0), 10), maxRepairPause)
	if r.renew != nil {
		r.renew.Stop()
	}
	if r.copy != nil {
		r.copy.Stop()
	}
}

// repairing reports whether this proxy is repairing the server.
func (s *server) repairing() bool {
	r := s.q.repair
	return r != nil && r.s == s && r.copy != nil
}

const underRepair = "is being repaired after it lost its data"
