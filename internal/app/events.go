package app

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"ringmain/internal/api"
	"ringmain/internal/config"
)

const (
	// Operators see the latest keptEvents log messages. Values in these messages are shortened to maxDetail bytes.
	keptEvents = 100
	maxDetail  = 500
)

// events is a log handler. It passes all messages on to another handler. For operators, it also keeps the latest
// messages, except debug messages.
type events struct {
	next    slog.Handler
	details [][2]string // names and values that the logger adds to each message
	kept    *eventList
}

// eventList has the messages that are kept for operators. WithAttrs and WithGroup return new handlers, which share
// the eventList of the original handler.
type eventList struct {
	mu  sync.Mutex
	all []api.Event // the newest last
}

func newEvents(next slog.Handler) *events { return &events{next: next, kept: &eventList{}} }

// latest returns the kept messages, the newest first.
func (e *events) latest() []api.Event {
	e.kept.mu.Lock()
	defer e.kept.mu.Unlock()
	list := slices.Clone(e.kept.all)
	slices.Reverse(list)
	return list
}

// Enabled implements slog.Handler.
func (e *events) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo || e.next.Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (e *events) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelInfo {
		e.keep(r)
	}
	if e.next.Enabled(ctx, r.Level) {
		return e.next.Handle(ctx, r)
	}
	return nil
}

// keep adds a log message to the list for operators. If the list is full, it drops the oldest message.
func (e *events) keep(r slog.Record) {
	event := api.Event{At: r.Time.UTC(), Level: r.Level.String(), Text: config.HideLogins(r.Message), Details: slices.Clip(e.details)}
	r.Attrs(func(a slog.Attr) bool {
		event.Details = appendDetail(event.Details, a)
		return true
	})
	e.kept.mu.Lock()
	defer e.kept.mu.Unlock()
	if len(e.kept.all) == keptEvents {
		e.kept.all = slices.Delete(e.kept.all, 0, 1)
	}
	e.kept.all = append(e.kept.all, event)
}

// appendDetail appends the attribute a to a list. If a is empty, it is ignored, as in other log handlers.
func appendDetail(list [][2]string, a slog.Attr) [][2]string {
	if a.Equal(slog.Attr{}) {
		return list
	}
	value := config.HideLogins(a.Value.Resolve().String())
	if len(value) > maxDetail {
		value = value[:maxDetail] + "…"
	}
	return append(list, [2]string{a.Key, value})
}

// WithAttrs implements slog.Handler.
func (e *events) WithAttrs(attrs []slog.Attr) slog.Handler {
	details := slices.Clone(e.details)
	for _, a := range attrs {
		details = appendDetail(details, a)
	}
	return &events{e.next.WithAttrs(attrs), details, e.kept}
}

// WithGroup implements slog.Handler. The kept messages have no groups.
func (e *events) WithGroup(name string) slog.Handler {
	return &events{e.next.WithGroup(name), e.details, e.kept}
}
