package integration

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/testkit/tier"
)

func TestCacheStaysWithinItsContainerWhileThousandsOfClientsWait(t *testing.T) {
	tier.Overload(t)
	const clients, containerKiB = 5000, 256 << 10
	for _, load := range []string{"pipelines", "large reads", "large writes"} {
		t.Run(load, func(t *testing.T) {
			list := startRedis(t, 3)
			t.Setenv("GOMEMLIMIT", "230MiB") // what Ringmain derives from the container, like limits.memory
			proxy := startProcess(t, servers(list...), rerouting(soon), noticingHangs, func(c *config.Config) {
				c.Loops, c.Limits.Memory, c.Limits.Clients = 1, 128*mebibyte, 2*clients
			})
			eventually(t, "all keys are served", func() bool { return dial(t, proxy.Addr()).do("DBSIZE") == ":0\r\n" })
			stalled, healthy := keyOn(t, proxy, list[0], "stalled"), keyOn(t, proxy, list[1], "healthy")
			request, replies := repeat(32, array("GET", stalled)), 32
			switch load {
			case "large reads":
				expect(t, "SET", dial(t, proxy.Addr()).do("SET", "{"+healthy+"}page", repeat(20_000, "v")), "+OK\r\n")
				request, replies = array("GET", stalled)+repeat(7, array("GET", "{"+healthy+"}page")), 8
			case "large writes":
				request, replies = array("SET", stalled, repeat(50_000, "v")), 1
			}
			waiters := make([]*wire, clients)
			for i := range waiters {
				waiters[i] = dial(t, proxy.Addr())
				waiters[i].do("GET", healthy)
			}

			succeed(t, list[0].Stop())
			bystander := startProbe("on a healthy server", proxy.Addr(), healthy)
			var ended sync.WaitGroup
			var failures atomic.Int64
			var example atomic.Value
			for _, w := range waiters {
				ended.Go(func() {
					if err := exchangeAll(w, request, replies); err != nil {
						failures.Add(1)
						example.Store(err.Error())
					}
				})
			}
			ended.Wait()
			bystander.end(t)
			if n := failures.Load(); n > 0 {
				t.Errorf("%d clients failed, such as: %v", n, example.Load())
			}
			peak := peakKiB(t, proxy.Pid())
			t.Logf("at most %d MiB", peak>>10)
			if peak >= containerKiB {
				t.Errorf("Ringmain took %d MiB, which a container of %d MiB does not have", peak>>10, containerKiB>>10)
			}
		})
	}
}

// exchangeAll sends requests, and returns an error unless all their replies arrive and none is an error.
func exchangeAll(w *wire, requests string, replies int) error {
	if err := w.write([]byte(requests)); err != nil {
		return err
	}
	for range replies {
		reply, err := w.receive()
		if err != nil {
			return err
		}
		if strings.HasPrefix(reply, "-") {
			return fmt.Errorf("got %q", reply)
		}
	}
	return nil
}
