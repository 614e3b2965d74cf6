// Package remote has the commands that Ringmain itself sends to the servers of a managed pool.
package remote
