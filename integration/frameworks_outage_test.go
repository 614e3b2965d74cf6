package integration

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// plainSidecars is the README's set-up: three sidecars that have nothing but its variables.
type plainSidecars struct {
	t             *testing.T
	cache, quorum []*redistest.Server
	sidecars      []*envProxy
}

func startPlainSidecars(t *testing.T) *plainSidecars {
	tier.Needs(t, tier.Turn)
	s := &plainSidecars{t: t, cache: startRedis(t, 3), quorum: startRedis(t, 3, "appendonly", "yes", "appendfsync", "always")}
	variables := map[string]string{"RINGMAIN_NODES": urlsOf(s.cache...), "RINGMAIN_QUORUM": urlsOf(s.quorum...), "RINGMAIN_REROUTE": "true"}
	initialise := exec.CommandContext(t.Context(), currentProgram(t), "quorum", "init", "--at-once")
	initialise.Env = append(os.Environ(), (&envProxy{variables: variables}).environment()...)
	if out, err := initialise.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for range 3 {
		s.sidecars = append(s.sidecars, startEnvProxy(t, variables))
	}
	s.recover()
	return s
}

// recover waits until all is well, and so the next server may fail.
func (s *plainSidecars) recover() {
	s.t.Helper()
	for _, p := range s.sidecars {
		p.awaitServers(s.cache...)
		p.awaitText("status", allIsWell)
	}
}

// webWorkers are processes of Django and Laravel, which use all sidecars, and print what goes wrong.
type webWorkers struct {
	t       *testing.T
	outputs map[string]*logBuffer // by name
	checked map[string]int        // the length of each output at the last check
}

func startWebWorkers(t *testing.T, sidecars []*envProxy) *webWorkers {
	w := &webWorkers{t, map[string]*logBuffer{}, map[string]int{}}
	reach := []string{"127.0.0.1"}
	for _, p := range sidecars {
		reach = append(reach, fmt.Sprint(p.Port()))
	}
	for framework, program := range map[string][]string{
		"django":  interpreted("/usr/bin/python3", "python/djangorequests.py")(t),
		"laravel": interpreted("/usr/bin/php", "php/laravel_requests.php")(t),
	} {
		for i := range 3 {
			name := fmt.Sprint(framework, i)
			w.outputs[name] = &logBuffer{}
			cmd := exec.CommandContext(t.Context(), program[0], slices.Concat(program[1:], []string{name}, reach)...)
			cmd.Stdout, cmd.Stderr = w.outputs[name], w.outputs[name]
			succeed(t, cmd.Start())
			t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
		}
	}
	w.serve("at the start")
	return w
}

// serve waits until each worker has made a hundred further requests, and checks all since the last call.
func (w *webWorkers) serve(when string) {
	w.t.Helper()
	batches := func(out *logBuffer) int { return strings.Count("\n"+out.String(), "\nok\n") }
	enough := map[string]int{}
	for name, out := range w.outputs {
		enough[name] = batches(out) + 2
	}
	for name, out := range w.outputs {
		served := happens(testTimeout, func() bool { return batches(out) >= enough[name] })
		output := out.String()
		recent := output[w.checked[name]:]
		if !served {
			w.t.Fatalf("%s, %s is not served: %.1000s", when, name, recent)
		}
		if _, first, found := strings.Cut(recent, "FAIL "); found {
			first, _, _ = strings.Cut(first, "\n")
			w.t.Errorf("%s, %d requests of %s have failed, first: %s", when, strings.Count(recent, "FAIL "), name, first)
		}
		w.checked[name] = len(output)
	}
}

func TestDjangoAndLaravelDoNotNoticeFailingServers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startPlainSidecars(t)
	workers := startWebWorkers(t, s.sidecars)
	// save gives a server old values to return with.
	save := func(server *redistest.Server) {
		for database, framework := range []string{"Django", "Laravel"} {
			if keys, err := keysIn(server, database); err != nil || keys == 0 {
				t.Fatalf("%s has no keys of %s: %v", server.Addr(), framework, err)
			}
		}
		_, err := server.Do("SAVE")
		succeed(t, err)
	}
	returns := func(when string) {
		t.Helper()
		workers.serve(when)
		s.recover()
		workers.serve(when + " and the return")
	}

	save(s.cache[0])
	succeed(t, s.cache[0].Stop())
	time.Sleep(300 * time.Millisecond) // so that most workers have a command under way
	s.cache[0].Kill()
	workers.serve("during a crash")
	succeed(t, s.cache[0].Restart())
	returns("after a crash")

	succeed(t, s.cache[1].Stop())
	time.Sleep(1500 * time.Millisecond)
	succeed(t, s.cache[1].Continue())
	returns("after a stall")

	succeed(t, s.cache[2].Stop())
	workers.serve("during a hang")
	succeed(t, s.cache[2].Continue())
	returns("after a hang")

	for i, server := range slices.Concat(s.cache, s.quorum) {
		if i < len(s.cache) {
			save(server)
		}
		succeed(t, server.Terminate(testTimeout))
		succeed(t, server.Restart())
		returns(fmt.Sprint("after restart ", i+1, " of all servers"))
	}
}
