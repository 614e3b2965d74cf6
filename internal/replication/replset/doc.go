// Package replset decides for one node with replicas: which of its servers is the primary, and which replicas are in sync.
//
// A Node is a state machine. Step takes the time and an Event, and returns Effects. It never calls a server, sleeps or reads a clock,
// and it knows nothing of other nodes. Package topology carries the effects out, and package replio sends their commands. DESIGN.md
// has the phases and the rules.
package replset
