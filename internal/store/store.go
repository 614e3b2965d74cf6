// Package store lets several proxies share small texts. It keeps the texts in a system that all these proxies can
// reach, such as etcd. All operations are linearizable: each operation takes effect at one moment between the call
// and the return of its method.
package store

import "context"

// Register stores one text. Any goroutine may use it.
type Register interface {
	// Load returns the latest text and its revision. If there is no text yet, text is "" and revision is 0.
	Load(ctx context.Context) (text string, revision uint64, err error)
	// Swap replaces the text if it still has the given revision, and returns the revision of the new text.
	// Otherwise, nothing changes, and swapped is false. Revision 0 means that there is no text yet. After an error,
	// the caller does not know whether the text was replaced.
	Swap(ctx context.Context, revision uint64, text string) (next uint64, swapped bool, err error)
}

// Store contains registers, each with a name.
type Store interface {
	Register(name string) Register
	// Close closes all connections.
	Close() error
}
