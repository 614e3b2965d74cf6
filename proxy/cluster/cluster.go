// Package cluster has the commands that no redirect corrects in a Redis Cluster: commands for all nodes, SCAN and SELECT.
// Package redirect has the others.
//
// Everything in this package belongs to the event loop of its session.
package cluster

import (
	"ringmain/proxy/chunks"
	"ringmain/proxy/wholepool"
)

// Session is what these commands need from a client's session.
type Session interface {
	wholepool.Session
	// Chunks returns the loop's memory for replies.
	Chunks() *chunks.Pool
	NodeCheck() *Check
	NodeDatabases() Databases
	// DatabaseChanged must be called after Client().Database has changed. It answers SELECT in slot seq.
	DatabaseChanged(seq uint64)
}
