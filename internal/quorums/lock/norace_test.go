//go:build !race

package lock

// raceShare is the divisor for the number of seeds. Without the race detector, a test runs all of them.
const raceShare = 1
