package tier

import (
	"math/rand/v2"
	"time"
)

// thinkTime is the mean pause of Think.
const thinkTime = 8 * time.Millisecond

// Think pauses a client of a background load between two requests. Without a pause, the load would take all processors for as
// long as its test waits, and starve the tests beside it. In `make torture`, Think returns at once.
func Think() {
	if !IsTorture() {
		time.Sleep(rand.N(2 * thinkTime))
	}
}
