// Package remote has the commands that Ringmain itself sends to the servers of a managed pool, and the names by which it tells its
// own connections apart there.
package remote
