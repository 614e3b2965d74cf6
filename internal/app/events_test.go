package app

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"ringmain/internal/config"
)

func TestLatestLogMessagesAreKept(t *testing.T) {
	var out strings.Builder
	e := newEvents(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelWarn}))
	log := slog.New(e)
	for i := range keptEvents {
		log.Info("earlier", "number", i)
	}
	log.Debug("hidden")
	log.With("node", "a").Warn("server is down", slog.Attr{}, "reason", strings.Repeat("x", 2*maxDetail))
	got := e.latest()
	if len(got) != keptEvents || got[0].Text != "server is down" || got[1].Text != "earlier" || got[keptEvents-1].Details[0][1] != "1" {
		t.Fatalf("%d events, the latest: %v", len(got), got[:2])
	}
	want := [][2]string{{"node", "a"}, {"reason", strings.Repeat("x", maxDetail) + "…"}}
	if fmt.Sprint(got[0].Details) != fmt.Sprint(want) || got[0].Level != "WARN" {
		t.Errorf("%+v", got[0])
	}
	if strings.Count(out.String(), "\n") != 1 {
		t.Errorf("the log has the wrong messages: %s", &out)
	}
}

func TestLogAndEventsHidePasswordsInURLs(t *testing.T) {
	for _, format := range []string{"text", "json"} {
		var out strings.Builder
		e := newEvents(NewLog(config.Log{Level: "info", Format: format}, &out).Handler())
		const server = "redis://:hunter2@a:1"
		slog.New(e).With("node", server).Warn("no redis://a:1?password=hunter2", "cause", fmt.Errorf("%q is down", server))
		if said := fmt.Sprint(&out, e.latest()); strings.Contains(said, "hunter2") || !strings.Contains(said, "@a:1") {
			t.Error(said)
		}
	}
}
