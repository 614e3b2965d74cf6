//go:build !linux

package backup

import (
	"context"
	"os"
)

// awaitEmptyPipe has no means here: a writer cannot see what is left in a pipe.
func awaitEmptyPipe(context.Context, *os.File) error { return nil }
