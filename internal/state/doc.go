// Package state has what a managed pool stores, and its encodings: the layout, the marker on each server, the plan of a fleet, the
// replication state of each node, and the conditions that keep a server out. It does no I/O. DESIGN.md describes the formats.
package state
