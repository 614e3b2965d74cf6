package app

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"ringmain/internal/config"
)

func TestRefusalThatAsksForARestartSaysWhatClientsWouldLose(t *testing.T) {
	parse := func(listener, pool string) *config.Config {
		c, err := config.Parse("config.yaml", fmt.Appendf(nil, `
listeners: [{address: '127.0.0.1:1', pool: cache}, %s{address: '127.0.0.1:3', mode: sentinel}]
topology: {sole_proxy: true}
pools: {cache: {on_node_down: reroute, nodes: ['h:1']}, %s}`, listener, pool))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	a := New(parse("", ""), slog.New(slog.DiscardHandler))
	err := a.canChangeTo(parse("{address: '127.0.0.1:2', pool: main}, ", "main: {nodes: ['h:2']}"))
	for _, want := range []string{"restart Ringmain", "mymaster get other data: pool main instead of cache", "sentinel_names"} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
