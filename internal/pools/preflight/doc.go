// Package preflight tells whether a change of a pool may be made, from its configuration and its servers. It changes nothing.
//
// Checks that need the state of a running pool are methods of pools.Change.
package preflight
