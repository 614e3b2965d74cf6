package api

import "ringmain/internal/move"

// MaxSources limits the servers outside of the pool in a call of Operator.Rehome.
const MaxSources = 255

// Rehome is a request to bring strays home.
type Rehome struct {
	// From has the addresses of servers outside of the pool, whose keys also go home.
	From []string
	// Files makes the request a restore: only their keys go home, at Rate keys per second, or without a limit for 0.
	Files *move.Files
	Rate  int
	// Preview is set if nothing is to change.
	Preview bool
	// ScriptKeys includes the strays that a script may use where they are.
	ScriptKeys bool
	// Withdraw only takes back the earlier requests, so that clean no longer spares their strays.
	Withdraw bool
}

// Rehomed is the result of Operator.Rehome. Done is false for a preview.
type Rehomed struct {
	Done bool `json:"done"`
	*move.Strays
}
