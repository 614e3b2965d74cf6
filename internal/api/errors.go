package api

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Failure is the JSON of an error.
type Failure struct {
	Error string `json:"error"`
	// Costs has further costs that a refused change would have had.
	Costs []Cost `json:"costs,omitempty"`
}

// Problem is the error for a request that has changed nothing. NotFound, NoPool and Refused make one.
type Problem struct {
	// Missing is set if the pool or the server does not exist. Otherwise, the request cannot be executed now.
	Missing bool
	text    string
}

// Error implements error.
func (p *Problem) Error() string { return p.text }

// NotFound returns an error for a pool or a server that does not exist.
func NotFound(format string, args ...any) error {
	return &Problem{Missing: true, text: fmt.Sprintf(format, args...)}
}

// NoPool returns the NotFound for a pool that is not among the known ones.
func NoPool[P any](pool string, known map[string]P) error {
	return NotFound("there is no pool %q: use %s", pool, strings.Join(slices.Sorted(maps.Keys(known)), " or "))
}

// Refused returns an error for a request that cannot be executed now.
func Refused(format string, args ...any) error {
	return &Problem{text: fmt.Sprintf(format, args...)}
}

// UnknownRequest is the error of a request that a proxy does not know. The command line compares with it, so it never changes.
const UnknownRequest = "not found"
