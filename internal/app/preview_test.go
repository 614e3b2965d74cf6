package app

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"ringmain/internal/admin/preview"
	"ringmain/internal/config"
)

func TestPreviewComparesTheConfigurationInUseWithTheFile(t *testing.T) {
	parse := func(text string) *config.Config {
		c, err := config.Parse("config.yaml", []byte(text+"\nlisteners: ['127.0.0.1:0']\nadmin: {address: ''}\npools: {main: {embedded: 1}}"))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	a := New(parse("limits: {clients: 5}"), slog.New(slog.DiscardHandler))
	next, invalid := parse("limits: {clients: 6}"), error(nil)
	a.ReloadFrom(Source{Load: func() (*config.Config, error) { return next, invalid }})
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- a.Run(ctx, t.Context()) }()
	<-a.Ready()
	for range 2 { // it changes nothing
		made, err := a.Preview()
		if err != nil {
			t.Fatal(err)
		}
		if p := made.(*preview.Preview); len(p.Changes) != 1 || p.Changes[0].Key != "limits.clients" || p.Changes[0].Before != "5" || p.Changes[0].After != "6" {
			t.Errorf("%+v", p)
		}
	}
	invalid = errors.New("invalid")
	if _, err := a.Preview(); err != invalid {
		t.Errorf("the error is %v", err)
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
