package counter

import (
	"time"

	"ringmain/internal/consensus/voting"
)

// When a round ends, all clients in this round get their replies, and most of them send their next commands at nearly
// the same time. So the next round of a busy register waits for a short time, until most of these commands have
// arrived. If the next round began with the first of them, the others would have to wait for the round after it. The
// clients would then form two groups that take turns, and each round would have only half of the commands.
//
// The wait also ends if no command has arrived for as long as an average round takes, or when the wait has taken as
// long as a few average rounds. This maximum must not grow with the expected number of commands. Otherwise, if clients
// do not wait for replies, each wait could be longer than the last one: a longer wait collects more commands, and the
// next round then expects more.
const (
	// A wait ends when the fraction waitShare/waitShareOf of the expected commands has arrived.
	waitShare, waitShareOf = 7, 8
	// A wait takes at most as long as maxWaitRounds average rounds, and never longer than maxWait.
	maxWaitRounds = 3
	maxWait       = 3 * time.Millisecond
	// If the next round expects fewer than minExpected commands, it does not wait.
	minExpected = 4
	// A wait has failed if fewer than half of the expected commands have arrived, or if commands have stopped arriving.
	// After a failed wait, some rounds begin without a wait. maxSkips is the maximum number of these rounds.
	maxSkips = 1024
)

// batchWait decides how long the next round of a register waits for further commands.
type batchWait struct {
	// expected is the estimated number of commands that will arrive at nearly the same time. It grows at once if a
	// round has more commands, and shrinks slowly if the rounds have fewer.
	expected    int
	roundEnded  voting.Instant // end of the last round
	timer       voting.Timer   // runs during a wait, otherwise nil
	waitBegan   voting.Instant // beginning of the wait
	lastArrival voting.Instant // arrival of the last command during the wait
	lastSkips   int            // number of rounds without a wait after the last failed wait; 0 after a successful wait
	skipsLeft   int            // number of the next rounds that begin without a wait
}

// enough returns the number of commands that must arrive before the wait ends.
func (b *batchWait) enough() int { return (b.expected*waitShare + waitShareOf - 1) / waitShareOf }

// waitsForMore reports whether the next round waits for more commands. It starts the timer when a wait begins.
func (p *proposer) waitsForMore() bool {
	b, queued := &p.batchWait, len(p.queue)
	waiting := b.timer != nil
	switch {
	case p.phase != ready || p.unanswered > 0 || !p.hasPromise: // do not wait: the next round repeats a batch, or needs promises first
		return false
	case queued == 0 || b.expected < p.e.minExpected:
		return false
	case queued >= min(b.enough(), p.pattern.MaxBatch):
		if waiting { // the wait was successful
			b.lastSkips = 0
		}
		return false
	case waiting:
		return true
	case p.e.iterationTime().Since(b.roundEnded) > maxWait: // the clients have stopped sending commands
		b.expected = 0
		return false
	case b.skipsLeft > 0:
		b.skipsLeft--
		return false
	}
	b.waitBegan, b.lastArrival = p.e.iterationTime(), p.e.iterationTime()
	p.continueWait(b.lastArrival)
	return true
}

// continueWait is called during a wait, when its timer fires. If the wait is over, continueWait begins the next
// round. Otherwise, it starts the timer again.
func (p *proposer) continueWait(now voting.Instant) {
	b, round := &p.batchWait, p.e.thrifty.averageRound()
	// The wait ends when no command has arrived for as long as an average round takes (untilQuiet), or when the
	// maximum time has passed (untilLimit).
	untilQuiet := round - now.Since(b.lastArrival)
	untilLimit := min(maxWait, maxWaitRounds*round) - now.Since(b.waitBegan)
	if left := min(untilQuiet, untilLimit); left > 0 {
		b.timer = p.e.clock.After(left, func() { p.continueWait(p.e.clock.Now()) })
		return
	}
	b.timer = nil
	fewCame := 2*len(p.queue) < b.expected
	if fewCame {
		b.expected = 0
	}
	if fewCame || untilQuiet <= 0 { // the wait has failed
		b.lastSkips = min(max(1, 2*b.lastSkips), maxSkips)
		b.skipsLeft = b.lastSkips
	}
	p.advance()
}

// arrived records the arrival of a command.
func (b *batchWait) arrived(now voting.Instant) {
	// Set the time here, and not in waitsForMore: the timer can fire before waitsForMore is called, and continueWait needs
	// the time of the last arrival.
	if b.timer != nil {
		b.lastArrival = now
	}
}

// stop ends the wait, because a round begins.
func (b *batchWait) stop() {
	if b.timer != nil {
		b.timer.Stop()
		b.timer = nil
	}
}

// endRound records the end of a round with the given number of commands. waiting is the number of commands that have
// already arrived for the next round.
func (b *batchWait) endRound(commands, waiting int, now voting.Instant) {
	b.expected, b.roundEnded = max(commands+waiting, b.expected-(b.expected+31)/32), now
}
