package voting

import "context"

// InitRecord remembers that a quorum has been initialised. It must outlast the servers' data, because wiped servers look new.
type InitRecord interface {
	// Exists reports whether Create has succeeded before, in any process.
	Exists(ctx context.Context) (bool, error)
	// Create stores the record durably. Of several concurrent calls, at most one may succeed.
	Create(ctx context.Context) error
}
