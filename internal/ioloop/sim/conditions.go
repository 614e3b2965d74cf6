package sim

import (
	"math/rand/v2"
	"time"
)

// maxSegment is the maximum size of a segment, in bytes.
const maxSegment = 64 << 10

// conditions are the properties of a world's network. They depend on the seed, so that tests with
// many seeds run on good and bad networks, with large and small buffers.
type conditions struct {
	delayMin, delayMax time.Duration // the delay of most segments
	tail               float64       // the fraction of segments with a delay of up to tailMax
	tailMax            time.Duration
	tiny               float64       // the fraction of segments that carry less data than is ready to be sent
	buffer             int           // the size of a socket's buffer for each direction, in bytes
	narrow             float64       // the fraction of sockets with a much smaller buffer
	latency            time.Duration // the maximum delay before an iteration, and also the maximum duration of an iteration
}

// newConditions chooses a normal, good or bad network at random.
func newConditions(rng *rand.Rand) conditions {
	c := conditions{
		delayMin: 20 * time.Microsecond,
		delayMax: 200 * time.Microsecond,
		tail:     0.02,
		tailMax:  5 * time.Millisecond,
		tiny:     0.3,
		buffer:   256 << 10,
		narrow:   0.25,
		latency:  40 * time.Microsecond,
	}
	switch rng.IntN(4) {
	case 0: // a good local network
		c.tail, c.tiny, c.narrow = 0, 0.05, 0
		c.delayMax = 40 * time.Microsecond
	case 1: // a bad network
		c.tail, c.tiny, c.narrow = 0.15, 0.7, 0.5
	}
	return c
}

// bufferSize returns a random size for a socket's buffer.
func (w *World) bufferSize() int {
	if w.chance(w.conditions.narrow) {
		return 4<<10 + w.rng.IntN(60<<10)
	}
	return w.conditions.buffer
}

// SocketBuffer sets the size of the buffers of all new sockets, for each direction, in bytes. By
// default, the size is random.
func (w *World) SocketBuffer(n int) { w.conditions.buffer, w.conditions.narrow = n, 0 }

// delay returns a random delay for a segment between two hosts.
func (w *World) delay(from, to string) time.Duration {
	d := w.between(w.conditions.delayMin, w.conditions.delayMax)
	if w.chance(w.conditions.tail) {
		d = w.between(d, w.conditions.tailMax)
	}
	if factor, ok := w.slow[link{from, to}]; ok {
		d = time.Duration(float64(d) * factor)
	}
	return d
}

// segmentSize returns a random size for the next segment, if there are n bytes to send.
func (w *World) segmentSize(n int) int {
	n = min(n, maxSegment)
	if n > 1 && w.chance(w.conditions.tiny) {
		switch w.rng.IntN(3) {
		case 0:
			return 1
		case 1:
			return 1 + w.rng.IntN(min(n, 32))
		}
		return 1 + w.rng.IntN(n)
	}
	return n
}
