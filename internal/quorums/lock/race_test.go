//go:build race

package lock

// raceShare is the divisor for the number of seeds. The race detector makes the simulation many times slower, and
// finds nothing in it, since it is a single goroutine.
const raceShare = 10
