// Package locate finds the place of a request's keys, and checks that this place can execute the request. It has no state.
package locate

import (
	"fmt"

	"ringmain/internal/command"
	"ringmain/resp"
	"ringmain/router"
)

// Finder locates keys for one client.
type Finder struct {
	Snapshot *router.Snapshot
	Scope    router.Scope
	Database int // the one that the client has selected
}

// Place returns the place where a key is served for this client. This can be a refuge, but only if the pool reroutes
// the client's database. In other databases, each key is served at its home.
func (f Finder) Place(key []byte) router.Place {
	p := f.Snapshot.Pick(f.Scope, key)
	if p.Rerouted && f.Database != 0 {
		return f.Snapshot.PickIn(f.Scope, f.Database, key)
	}
	return p
}

// Keys describes the keys of a request that cannot be split. The slices are arguments of the request.
type Keys struct {
	// Found is false if the request has no keys, or is invalid. Any server returns the right error for an invalid request.
	Found, Invalid bool
	// Implied is set for a script that declares no keys, but may use anchored ones. First is then the empty key, which is anchored.
	Implied bool
	// If Mixed is set, Other is a key, or a pattern of SORT, that is not Together with First.
	Mixed        bool
	First, Other []byte
	Place        router.Place // of First
	Text         string       // the error for the client, or ""
}

// Describe names two mixed keys, for the operator.
func (keys *Keys) Describe() string {
	return fmt.Sprintf("uses %.64q with %.64q", keys.First, keys.Other)
}

// Find fills keys, which must be zero. It sets an error if the keys are at different places, or if one is reserved.
func (f Finder) Find(keys *Keys, cmd *command.Command, args [][]byte) {
	positions := cmd.KeyPositions(args)
	for i, ok := positions.Next(); ok; i, ok = positions.Next() {
		key := args[i]
		switch p := f.Place(key); {
		case IsReserved(key):
			keys.Text = ErrReserved
		case !keys.Found:
			keys.Place, keys.First, keys.Found = p, key, true
		case !keys.Mixed && (p != keys.Place || !f.Together(keys.First, key)):
			keys.Mixed, keys.Other = true, key
			fallthrough
		default:
			if p != keys.Place && keys.Text == "" {
				keys.Text = f.CrossSlot(keys.Place, p)
			}
		}
	}
	if positions.Invalid() {
		*keys = Keys{Invalid: true}
	}
}

// Together reports whether two keys have the same hash tag, or are both anchored.
func (f Finder) Together(a, b []byte) bool { return f.Snapshot.Together(f.Scope, a, b) }

// ErrCrossSlot is the error for keys that their pool could keep together.
const ErrCrossSlot = resp.TextCrossSlot + ". To keep these keys on one node, set the pool's spread to the prefixes of other keys only"

// CrossSlot returns the error for keys at two places. The setting spread helps neither across pools nor in a Redis Cluster.
func (f Finder) CrossSlot(a, b router.Place) string {
	if a.HashSlot != 0 || f.Snapshot.Servers[a.Server].Pool != f.Snapshot.Servers[b.Server].Pool {
		return resp.TextCrossSlot
	}
	return ErrCrossSlot
}

// IsApart reports whether the error in Text is from CrossSlot.
func (keys *Keys) IsApart() bool { return keys.Text == ErrCrossSlot || keys.Text == resp.TextCrossSlot }

// SentByKey reports whether a command is sent to the servers of its keys. All other commands have no keys, or have channels
// instead, except for WATCH and the commands that Ringmain does not support.
func SentByKey(cmd *command.Command) bool {
	switch cmd.Policy {
	case command.Forward, command.SameServer, command.SumInts, command.MultiGet, command.MultiSet, command.QuorumKeys:
		return true
	}
	return false
}
