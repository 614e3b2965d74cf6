package simtest

import (
	"io"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/ioloop"
	"ringmain/internal/pools/pipeline"
	"ringmain/internal/testkit/history"
	"ringmain/internal/testkit/tier"
	"ringmain/proxy/servers"
	"ringmain/resp"
)

// reloadMutants are mistakes in the steps of a reload, which the checks must find. The other fields of reloadMutant have scenes.
var reloadMutants = map[string]reloadMutant{
	"one event loop is not reconfigured":           {forgetsLoop: true},
	"old copies of keys are not found":             {keepsCopies: true},
	"writes are reported to a former near cache":   {forgetsNear: true},
	"old copies in another database are not found": {ignoresDatabases: true},
}

// mutate makes the mistakes of the mutant in a change.
func (r *reloader) mutate(from *pipeline.Table, c *pipeline.Change) {
	var early []int32 // neither held nor drained
	for _, p := range from.Pools {
		if l := p.Layout(); r.skipsHold && slices.ContainsFunc(c.Loops.Lists, func(list *servers.List) bool { return list.Pool == l.Scope }) {
			early = append(early, l.Numbers()...)
		}
	}
	for _, a := range c.Loops.Added {
		if r.replacesEarly {
			early = append(early, a.Former...)
		}
	}
	if r.reroutesEarly {
		early = append(early, c.Loops.Rerouted...)
	}
	c.Loops.Held = slices.DeleteFunc(c.Loops.Held, func(number int32) bool { return slices.Contains(early, number) })
	c.Loops.Drained = slices.DeleteFunc(c.Loops.Drained, func(number int32) bool { return r.skipsDrain || slices.Contains(early, number) })
}

// tapSearch makes the mistakes of the mutant on a direct connection.
func (r *reloader) tapSearch(loop ioloop.Loop, address string, h ioloop.Handler) ioloop.Handler {
	database := "0"
	return rewriteCommands(func(args []string) []string {
		switch name := strings.ToUpper(args[0]); {
		case name == "SELECT":
			database = args[1]
		case name == "SCAN" && (r.keepsCopies || r.ignoresDatabases && database != "0"):
			return append(args, "MATCH", "nothing")
		case name == "CLIENT" && strings.EqualFold(args[1], "KILL") && r.keepsConns, name == "WATCH" && r.skipsWatch:
			return []string{"EXISTS", "nothing"}
		}
		return args
	})(loop, address, h)
}

// rewriteCommands is a tap that changes each command, once it has been written whole.
func rewriteCommands(change func(args []string) []string) tap {
	return func(loop ioloop.Loop, address string, h ioloop.Handler) ioloop.Handler {
		var written []byte
		return rewrite(func(b []byte) (changed []byte) {
			written = append(written, b...)
			for n, _ := element(written); n > 0; n, _ = element(written) {
				changed = resp.AppendCommand(changed, change(stringsIn(history.Parse(written[:n])))...)
				written = written[n:]
			}
			return changed
		})(loop, address, h)
	}
}

func TestMistakesInAReloadAreCaught(t *testing.T) {
	tier.Long(t)
	const seeds = 1000
	for name, m := range reloadMutants {
		t.Run(name, func(t *testing.T) {
			seed, err := firstFailure(seeds, func(seed uint64, trace io.Writer) (err error) {
				defer func() { _ = recover() }() // a mutant that crashes says nothing about the checks
				_, err = reloadUnderFaults(seed, trace, m)
				return err
			})
			if err == nil {
				t.Fatalf("not caught with %d seeds", seeds)
			}
			t.Logf("seed %d: %v", seed, err)
		})
	}
}
