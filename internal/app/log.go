package app

import (
	"context"
	"io"
	"log/slog"
	"sync/atomic"

	"ringmain/internal/config"
	"ringmain/internal/move"
)

// Log writes log messages. Its level and its format can change at any time.
type Log struct {
	*slog.Logger
	settings *logSettings
}

type logSettings struct {
	level slog.LevelVar
	json  atomic.Bool
}

// NewLog returns a log that writes to w.
func NewLog(cfg config.Log, w io.Writer) *Log {
	s := &logSettings{}
	options := &slog.HandlerOptions{Level: &s.level, ReplaceAttr: s.hideSecrets}
	l := &Log{slog.New(&logHandler{s, slog.NewTextHandler(w, options), slog.NewJSONHandler(w, options)}), s}
	l.Use(cfg)
	return l
}

// hideSecrets removes the logins from URLs in a value, such as an error of a library. Above the level debug, it also replaces the keys
// that a move names, whose errors reach the log in many ways.
func (s *logSettings) hideSecrets(_ []string, a slog.Attr) slog.Attr {
	if kind := a.Value.Kind(); kind != slog.KindString && kind != slog.KindAny {
		return a
	}
	text := a.Value.String()
	hidden := config.HideLogins(text)
	if s.level.Level() > slog.LevelDebug {
		hidden = move.WithPatterns(hidden)
	}
	if hidden != text {
		return slog.String(a.Key, hidden)
	}
	return a
}

// Use applies the level and the format of a valid configuration.
func (l *Log) Use(cfg config.Log) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(cfg.Level)); err == nil {
		l.settings.level.Set(level)
	}
	l.settings.json.Store(cfg.Format == "json")
}

// logHandler passes each message to the handler for the format that is configured now.
type logHandler struct {
	settings   *logSettings
	text, json slog.Handler
}

// Enabled implements slog.Handler.
func (h *logHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= h.settings.level.Level()
}

// Handle implements slog.Handler.
func (h *logHandler) Handle(ctx context.Context, r slog.Record) error {
	if h.settings.json.Load() {
		return h.json.Handle(ctx, r)
	}
	return h.text.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h *logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &logHandler{h.settings, h.text.WithAttrs(attrs), h.json.WithAttrs(attrs)}
}

// WithGroup implements slog.Handler.
func (h *logHandler) WithGroup(name string) slog.Handler {
	return &logHandler{h.settings, h.text.WithGroup(name), h.json.WithGroup(name)}
}
