package api

import "ringmain/internal/pools/move"

// MaxSources limits the servers outside of the pool in a call of Operator.Rehome.
const MaxSources = 255

// Rehomed is the result of Operator.Rehome. Done is false for a preview.
type Rehomed struct {
	Done bool `json:"done"`
	*move.Strays
}
