package app

import (
	"log/slog"
	"strings"
	"testing"

	"ringmain/internal/config"
)

func TestStateOfTheConfigurationHasItsWarnings(t *testing.T) {
	c, err := config.Parse("config.yaml", []byte("pools: {main: {embedded: 1}}"))
	if err != nil {
		t.Fatal(err)
	}
	a := New(c, slog.New(slog.DiscardHandler))
	a.configuration()
	if got := a.Config().Warnings; len(got) != 1 || !strings.HasPrefix(got[0], "config.yaml:1: pools.main.embedded: ") {
		t.Errorf("%q", got)
	}
}
