// Package hotkeys finds the keys with the most commands and the most bytes in the traffic of an event loop, in a fixed
// amount of memory. It does no input or output.
//
// A Recorder counts only some of the commands, which are called samples. It multiplies the numbers of each sample by a
// weight, because the sample also stands for commands that were not counted. The more bytes a command has, the more likely
// it is a sample. A command with much more than 128 KiB is always a sample. While there are few commands, all of them are
// samples.
//
// The samples are counted with the d-way variant of RAP: Ben Basat, Einziger, Friedman and Kassner, "Randomized Admission
// Policy for Efficient Top-k and Frequency Estimation", INFOCOM 2017, https://arxiv.org/abs/1612.02962. RAP is a
// Space-Saving sketch, but a new key replaces another one only with a certain probability. So the many rare keys do not
// displace the frequent ones.
package hotkeys

import (
	"math"
	"math/rand/v2"
	"time"
)

const (
	// Window is the length of a window. Counts cover the current window and the one before it.
	Window = time.Minute

	// The larger a command is, the more likely it is a sample. The size is measured in units: one unit for each byte, plus
	// commandUnits for the command itself.
	commandUnits = 2048
	// maxInterval is the largest mean distance between samples, in units. At this distance, 1 in 64 small commands is a
	// sample.
	maxInterval = 64 * commandUnits
	// After every samplesPerStep samples within one second, the event loop increases the distance between samples.
	samplesPerStep = 1024
)

// Measure says how keys are ranked: by the number of their commands, or of their bytes.
type Measure int

// The measures.
const (
	Commands Measure = iota
	Bytes            // of requests and replies
	Measures int     = iota
)

// Recorder counts the commands of one event loop. Only this loop may use it. All times come from the loop's clock. The zero
// value is ready to use. The constant Memory is its approximate size.
type Recorder struct {
	untilNext int // units (see commandUnits) until the next sample
	interval  int // the mean distance between samples, in units; 0: every command is a sample

	second  time.Duration // when the current second began
	samples int           // in the current second

	started, began    time.Duration // when the first command was counted, and when the current window began
	current, previous *window
	random            *rand.Rand
}

// window has the counts for a period of the length Window.
type window [Measures]sketch

// Due reports whether the next command is a sample. bytes is the size of its request and reply. If the command is a sample,
// the caller must call Weigh.
func (r *Recorder) Due(bytes int) bool {
	r.untilNext -= commandUnits + bytes
	return r.untilNext < 0
}

// Weigh returns how many commands of this size the sample stands for, and chooses the distance to the next sample.
func (r *Recorder) Weigh(now time.Duration, bytes int) (weight float64) {
	if r.random == nil {
		r.seed(rand.Uint64())
	}
	if r.current == nil {
		r.current, r.started, r.began = &window{}, now, now
	}
	weight = 1
	if r.interval > 0 {
		weight = weightOf(float64(commandUnits+bytes) / float64(r.interval))
	}
	if now-r.second >= time.Second { // in each new second, every command is a sample at first
		r.second, r.samples, r.interval = now, 0, 0
	}
	if r.samples++; r.samples%samplesPerStep == 0 {
		r.interval = min(max(2*r.interval, commandUnits), maxInterval)
	}
	r.untilNext = int(r.random.ExpFloat64() * float64(r.interval))
	return weight
}

// weightOf returns 1/(1-exp(-x)). The distances between samples are distributed exponentially. So if the size of a command
// is x times the mean distance, this command is a sample with the probability 1-exp(-x).
func weightOf(x float64) float64 {
	if x < 0.25 { // the first terms of the series, which are faster to compute and differ by less than 1e-7
		return 1/x + 0.5 + x/12 - x*x*x/720
	}
	return 1 / (1 - math.Exp(-x))
}

func (r *Recorder) seed(seed uint64) { r.random = rand.New(rand.NewPCG(seed, 0)) }

// Add adds commands and bytes to the numbers of a key. The caller must first multiply both numbers by the weight that Weigh
// has returned for the sample.
func (r *Recorder) Add(now time.Duration, k *Key, commands, bytes float64) {
	r.rotate(now)
	id, more := k.id(), amounts{commands, bytes}
	for m := range r.current {
		r.current[m].add(k, id, more, Measure(m), r.random)
	}
}

// rotate begins a new window if the current one has ended.
func (r *Recorder) rotate(now time.Duration) {
	passed := (now - r.began) / Window
	if passed == 0 {
		return
	}
	if r.previous == nil {
		r.previous = &window{}
	}
	r.began += passed * Window
	r.current, r.previous = r.previous, r.current
	*r.current = window{}
	if passed > 1 {
		*r.previous = window{}
	}
}

// Counts has the keys with the highest numbers in one event loop.
type Counts struct {
	// Keys has the keys with the highest numbers for each Measure, in no particular order. If a key is in both windows, it
	// occurs twice.
	Keys [Measures][]Counted
	// Over is the time that the counts cover.
	Over time.Duration
}

// Counts returns a copy of the keys and their numbers. Only the given measures are included.
func (r *Recorder) Counts(now time.Duration, measures ...Measure) Counts {
	if r.current == nil {
		return Counts{}
	}
	r.rotate(now)
	c := Counts{Over: min(now-r.started, now-r.began+Window)}
	for _, m := range measures {
		for _, w := range []*window{r.current, r.previous} {
			if w != nil {
				c.Keys[m] = w[m].appendAll(c.Keys[m])
			}
		}
	}
	return c
}
