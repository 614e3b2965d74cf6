package backup

import (
	"context"
	"io"
)

// unlessInterrupted returns the result of a call, or returns early when ctx ends. Nothing can interrupt a call that blocks on a standard
// stream, so that call is then left to end with the process, and keeps its buffer.
func unlessInterrupted[T any](ctx context.Context, call func() (T, error)) (none T, _ error) {
	if ctx.Err() != nil {
		return none, ctx.Err()
	}
	var result T
	ended := make(chan error, 1)
	go func() {
		var err error
		result, err = call()
		ended <- err
	}()
	select {
	case err := <-ended:
		return result, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// interruptibleWriter writes with unlessInterrupted.
type interruptibleWriter struct {
	ctx context.Context
	to  io.Writer
}

// Write implements io.Writer.
func (w interruptibleWriter) Write(p []byte) (int, error) {
	return unlessInterrupted(w.ctx, func() (int, error) { return w.to.Write(p) })
}

// interruptibleReader reads with unlessInterrupted.
type interruptibleReader struct {
	ctx  context.Context
	from io.Reader
}

// Read implements io.Reader.
func (r interruptibleReader) Read(p []byte) (int, error) {
	return unlessInterrupted(r.ctx, func() (int, error) { return r.from.Read(p) })
}
