package api

import (
	"fmt"
	"time"
)

// WrongClock is a server whose clock differs from the proxy's by more than serverinfo.ClockTolerance.
type WrongClock struct {
	Address string `json:"address"`
	// AheadSeconds is negative if the server's clock is behind.
	AheadSeconds int64 `json:"ahead_seconds"`
}

// WrongClockOf returns the WrongClock of a server whose clock is ahead by so much.
func WrongClockOf(address string, ahead time.Duration) WrongClock {
	return WrongClock{Address: address, AheadSeconds: int64(ahead / time.Second)}
}

// Clause returns a text such as "the clock of the server at db2:7002 is 10m0s ahead of the proxy's".
func (c WrongClock) Clause() string {
	return fmt.Sprintf("the clock of the server at %s is %s the proxy's", c.Address, AheadOrBehind(time.Duration(c.AheadSeconds)*time.Second))
}

// Cost returns the warning for a step that gives the server keys or another role.
func (c WrongClock) Cost(pool string) Cost {
	return Cost{Pool: pool, Kind: CostClock, Text: fmt.Sprintf("Pool %s: %s, %s. %s", pool, c.Clause(), ClockHarm, ClockAdvice)}
}

// AheadOrBehind returns a text such as "10m0s ahead of" or "7s behind".
func AheadOrBehind(ahead time.Duration) string {
	if ahead < 0 {
		return ahead.Abs().String() + " behind"
	}
	return ahead.String() + " ahead of"
}

// ClockHarm continues a clause about a wrong clock, and ClockAdvice is the sentence with its cure.
const (
	ClockHarm   = "so keys with a TTL can end early or late"
	ClockAdvice = "Compare date -u on both machines, and give the wrong one a time service (NTP)."
)
