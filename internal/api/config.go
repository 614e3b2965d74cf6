package api

import (
	"context"
	"time"
)

// Configuration is the configuration of the running process. Any goroutine may call its methods.
type Configuration interface {
	// Reload reads the configuration again, and applies it completely or not at all. It returns what has changed. The
	// reload continues even if ctx ends. An error has a line for each cause. If clients would see old copies of keys
	// with the new configuration (see Clean), Reload refuses this configuration, unless force is set.
	Reload(ctx context.Context, force bool) ([]ConfigChange, error)
	// Clean counts old copies of keys on the servers of a pool. Clients do not see these copies now, but would see them
	// after a reload. If remove is set, Clean deletes the copies.
	Clean(ctx context.Context, pool string, remove bool) ([]Copies, error)
	// CleanLeftovers is like Clean, but for all keys that the configuration in force does not look for on their server.
	CleanLeftovers(ctx context.Context, pool string, remove bool) ([]Copies, error)
	// Config returns the configuration in force.
	Config() ConfigState
	// Preview returns what Reload would change. The result can be converted to JSON. An error has a line for each cause.
	Preview() (any, error)
}

// ConfigChange is a setting that a reload has changed. Secrets are not shown.
type ConfigChange struct {
	Key    string `json:"key"`
	Before string `json:"before"`
	After  string `json:"after"`
}

// Copies are the keys on one server that Clean or CleanLeftovers has found.
type Copies struct {
	Node string `json:"node"`
	Keys int    `json:"keys"`
	// Unsure is the number of keys for which Ringmain cannot find out whether they are old copies, or whether clients
	// still use them. Clean never deletes these keys, and does not count them in Keys. There are three possible reasons:
	// the server that should store the key does not answer, the pool reroutes, or only clients of another listener can
	// read the key.
	Unsure int `json:"unsure,omitempty"`
	// Examples are the beginnings of a few keys that count in Keys, and UnsureExamples of a few that count in Unsure.
	Examples       []string `json:"examples,omitempty"`
	UnsureExamples []string `json:"unsure_examples,omitempty"`
	// Strays is set in a durable pool, where these keys may be the only copies. Out is set if its server could not be searched.
	Strays bool `json:"strays,omitempty"`
	Out    bool `json:"out,omitempty"`
	// Waiting is the number of strays that stay, because rehome has yet to bring them home. They do not count in Keys.
	Waiting int `json:"waiting,omitempty"`
	// Scripts is set if a script may use the strays where they are.
	Scripts bool `json:"scripts,omitempty"`
}

// Cleaned is the result of Clean or CleanLeftovers. Done is false if the keys were only counted.
type Cleaned struct {
	Done    bool     `json:"done"`
	Servers []Copies `json:"servers"`
	Costs   []Cost   `json:"costs,omitempty"`
}

// ConfigState describes the configuration in force.
type ConfigState struct {
	// Since is the time at which the configuration came into force.
	Since time.Time `json:"since"`
	// Attempt is the latest reload, or nil if there was none.
	Attempt *ReloadAttempt `json:"last_reload,omitempty"`
	// Warnings are about settings of this configuration that may be mistakes. Each has a single line.
	Warnings []string `json:"warnings,omitempty"`
	// Config has all settings, with the same structure as the configuration file. Secrets are not shown.
	Config map[string]any `json:"config"`
}

// ReloadAttempt is the result of a reload.
type ReloadAttempt struct {
	At time.Time `json:"at"`
	// Error says why the reload was refused. If the reload has succeeded, Error is empty.
	Error string `json:"error,omitempty"`
	// Warnings are about what follows from the change. Each has a single line.
	Warnings []string `json:"warnings,omitempty"`
}
