package wording

import (
	"io"
	"log/slog"
	"testing"
)

func TestPatternOfAKeyShowsOnlyItsKind(t *testing.T) {
	for key, want := range map[string]string{
		"session:6f1c0a9be27d44c3": "session:*", "user:alice:mail": "user:*", ":1:lock:report": ":1:lock:*", "6f1c0a9be27d44c3_LOCK": "*",
		"sess_abcdefghijklmnopqrstuvwxyz_LOCK": "sess_*", "app_database_app_cache:x": "app_database_app_cache:*", "{cart}:7": "{cart}:*", "alice": "*", "": "*",
	} {
		if got := KeyPattern([]byte(key)); got != want {
			t.Errorf("%q has the pattern %q, want %q", key, got, want)
		}
	}
}

func TestOnlyADebugLogShowsKeys(t *testing.T) {
	const text = `uses "cart:7*" with "lock:\"x" (locks[0] "a:b:*"), and "session:cut off`
	for level, want := range map[slog.Level]string{
		slog.LevelDebug: "cart:7 " + text, slog.LevelInfo: `cart:* uses "cart:*" with "lock:*" (locks[0] "a:b:*"), and "session:*"`,
	} {
		log := slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{Level: level}))
		if got := LoggedKey(log, []byte("cart:7")) + " " + LoggedText(log, text); got != want {
			t.Errorf("%v: got %s", level, got)
		}
	}
}
