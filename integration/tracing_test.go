package integration

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"unicode/utf8"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// collector is an OpenTelemetry collector that keeps the attributes of all commands.
type collector struct {
	*httptest.Server
	mu       sync.Mutex
	commands []map[string]string
}

func startCollector(t *testing.T) *collector {
	c := &collector{}
	c.Server = httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		data := &tracepb.TracesData{}
		if err == nil {
			err = proto.Unmarshal(body, data)
		}
		if err != nil {
			t.Errorf("the collector gets %d bytes: %v", len(body), err)
		}
		c.keep(data)
	}))
	t.Cleanup(c.Close)
	return c
}

func (c *collector) keep(data *tracepb.TracesData) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range data.ResourceSpans {
		for _, scope := range r.ScopeSpans {
			for _, s := range scope.Spans {
				if len(s.ParentSpanId) > 0 {
					continue
				}
				all := map[string]string{"name": s.Name, "status": s.Status.GetMessage()}
				for _, a := range s.Attributes {
					all[a.Key] = a.Value.GetStringValue()
					if n := a.Value.GetIntValue(); n != 0 {
						all[a.Key] = strconv.FormatInt(n, 10)
					}
				}
				c.commands = append(c.commands, all)
			}
		}
	}
}

// await waits until the collector has a command whose attribute ringmain.key contains this text, and returns the
// attributes of this command.
func (c *collector) await(t *testing.T, key string) (found map[string]string) {
	t.Helper()
	eventually(t, fmt.Sprintf("the collector gets %q", key), func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, command := range c.commands {
			if strings.Contains(command["ringmain.key"], key) {
				found = command
			}
		}
		return found != nil
	})
	return found
}

func tracedConfig(server *redistest.Server, tracing, slowlog string) string {
	return fmt.Sprintf("\nlisteners: [{address: '127.0.0.1:0'}]\nadmin: {address: '127.0.0.1:0'}\nloops: 2\ntracing: %s\nslowlog: %s\npools: {main: {nodes: [{name: a, address: '%s'}]}}\n",
		tracing, slowlog, server.Addr())
}

func TestCollectorGetsTracesOfSlowAndSampledCommands(t *testing.T) {
	tier.Needs(t, tier.Race)
	collector, server := startCollector(t), redistest.Start(t)
	host, port, err := net.SplitHostPort(server.Addr())
	if err != nil {
		t.Fatal(err)
	}
	on := fmt.Sprintf("{endpoint: '%s', sample: 1}", collector.URL)
	r := startReloadable(t, tracedConfig(server, "{}", "{threshold: 1h}"))
	w := dial(t, r.Addr())
	expect(t, "SET", w.do("SET", "before", "v"), "+OK\r\n")

	r.reload(tracedConfig(server, on, "{threshold: 1h}"))
	hostile := "\xff\xfe\x00\r\n\u202e\"}{" + strings.Repeat("\xc3", 300)
	expect(t, "SET", w.do("SET", hostile, "hunter2"), "+OK\r\n")
	expect(t, "SET", w.do("SET", "sampled", "hunter2"), "+OK\r\n")
	if reply := w.do("LPUSH", "sampled", "hunter2"); !strings.HasPrefix(reply, "-WRONGTYPE") {
		t.Fatal(reply)
	}
	expect(t, "MGET", w.do("MGET", "several", "missing"), "*2\r\n$-1\r\n$-1\r\n")
	got := collector.await(t, "several")
	if got["name"] != "MGET" || got["server.address"] != host || got["server.port"] != port || got["ringmain.node"] != "a" || got["status"] != "" || got["db.system.name"] != "redis" {
		t.Errorf("MGET: %v", got)
	}
	if got := collector.await(t, "sampled"); got["name"] != "LPUSH" || got["status"] != "WRONGTYPE" {
		t.Errorf("LPUSH: %v", got)
	}
	if got := collector.await(t, "\u202e")["ringmain.key"]; !utf8.ValidString(got) || len(got) > 600 || !strings.HasSuffix(got, " more bytes)") {
		t.Errorf("the key is %q", got)
	}

	// From now on, only slow commands are traced, but all commands count as slow.
	r.reload(tracedConfig(server, fmt.Sprintf("{endpoint: '%s'}", collector.URL), "{threshold: 0s}"))
	expect(t, "GET", w.do("GET", "slow"), "$-1\r\n")
	collector.await(t, "slow")
	r.reload(tracedConfig(server, "{}", "{threshold: 0s}"))
	expect(t, "GET", w.do("GET", "after"), "$-1\r\n")
	r.stop()
	collector.mu.Lock()
	defer collector.mu.Unlock()
	if all := fmt.Sprint(collector.commands); strings.Contains(all, "hunter2") || strings.Contains(all, "before") || strings.Contains(all, "after") {
		t.Errorf("the collector has %s", all)
	}
}

func TestCollectorThatIsDownAffectsNoCommand(t *testing.T) {
	collector, server := startCollector(t), redistest.Start(t)
	collector.Close()
	r := startFrom(t, tracedConfig(server, fmt.Sprintf("{endpoint: '%s', sample: 1}", collector.URL), "{threshold: 0s}"))
	w := dial(t, r.Addr())
	const commands = 10_000 // more than the queue has room for
	w.send(strings.Repeat(array("PING", "x"), commands))
	for range commands {
		expect(t, "PING", w.next(), "$1\r\nx\r\n")
	}
	eventually(t, "the log says that there are no traces", func() bool { return r.log.contains("traces cannot be sent", collector.URL) })
	response, err := http.Get("http://" + r.admin[0] + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	metrics, err := io.ReadAll(response.Body)
	if err != nil || strings.Contains(string(metrics), `ringmain_traces_total{result="dropped"} 0`) || !strings.Contains(string(metrics), `ringmain_traces_total{result="sent"} 0`) {
		t.Errorf("%v\n%s", err, metrics)
	}
	r.stop()
	if n := strings.Count(r.log.String(), "traces cannot be sent"); n != 1 {
		t.Errorf("it is logged %d times", n)
	}
}
