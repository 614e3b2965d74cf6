package kube

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"
)

// status is what the latest round has waited for.
type status struct {
	reason atomic.Pointer[string] // "" if nothing
}

// Ready returns nil, or an error that says what is missing. Any goroutine may call it.
func (s *status) Ready() error {
	switch reason := s.reason.Load(); {
	case reason == nil:
		return errors.New("starting")
	case *reason != "":
		return errors.New(*reason)
	}
	return nil
}

// set replaces the result of Ready.
func (s *status) set(err error) (changed bool) {
	reason := ""
	if err != nil {
		reason = err.Error()
	}
	before := s.reason.Swap(&reason)
	return before == nil || *before != reason
}

// log logs the reason for waiting, or else the message.
func (s *status) log(to *slog.Logger, message string, args ...any) {
	if err := s.Ready(); err != nil {
		to.Info("waiting", "reason", err.Error())
		return
	}
	to.Info(message, args...)
}

// pause waits for a time, and returns false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
