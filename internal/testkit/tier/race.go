//go:build race

package tier

// withRace says whether the race detector is on.
const withRace = true
