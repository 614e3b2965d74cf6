// Package api has the types of the API for operators: states, requests, results and errors, and the interfaces through which
// package admin gets them. It knows nothing of HTTP. The JSON names are read by scripts and by other releases, so they stay.
package api

import (
	"context"

	"ringmain/internal/move"
	"ringmain/internal/state"
)

// Operator executes the requests of operators. Any goroutine may call its methods.
//
// Each error is a single line. If a method returns an error that was made with NotFound or Refused, nothing has
// changed. After any other error, a part of the changes may have been made. If ctx ends early, the method returns, but
// its work continues.
type Operator interface {
	// Pools returns the current states of the pools, sorted by name.
	Pools() []PoolState
	// Drain takes a server out of use for maintenance. It returns when Ringmain no longer uses the server.
	Drain(ctx context.Context, pool, node string) error
	// Undrain puts a drained server back into use. It returns when the server is in use.
	Undrain(ctx context.Context, pool, node string) error
	// Adopt lets a pool use servers that contain data of unknown origin. If empty is set, this data is
	// deleted first. Adopt returns when the servers are in use.
	Adopt(ctx context.Context, pool string, empty bool) error
	// Rehome brings the strays of a durable pool to their servers.
	Rehome(ctx context.Context, pool string, request Rehome) (*move.Strays, error)
	// RecordBackup adds a valid event to what a durable pool remembers of its backups and restores.
	RecordBackup(ctx context.Context, pool string, event state.BackupEvent) error
	// Servers returns the list of a pool's servers.
	Servers(pool string) (*ServerList, error)
	// ChangeServers changes the list of a pool's servers, waits until the new list is in use, and returns which keys have
	// moved. If preview is set, ChangeServers only returns which keys would move, and changes nothing.
	ChangeServers(ctx context.Context, pool string, change ServerChange, preview bool) ([]Move, error)
	// FailOver makes another server the primary of a node, and returns when that one is in use.
	FailOver(ctx context.Context, pool, node string, request Failover) (FailedOver, error)
	// Rebuild replaces the data of the replica at an address by a copy of its primary's, and returns when that copy has begun. If
	// preview is set, it changes nothing.
	Rebuild(ctx context.Context, pool, node, address string, preview bool) (Rebuilt, error)
	// SteerMove passes an order to the move of a pool's keys, and returns when it has taken effect.
	SteerMove(ctx context.Context, pool string, order move.Order) error
}

// Server identifies a server by its pool and its name in this pool.
type Server struct{ Pool, Node string }
