package tracing

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"ringmain/internal/command"
	"ringmain/internal/config"
	"ringmain/proxy/local"
	"ringmain/proxy/observe"
)

var process = Process{Version: "1.2.3", Instance: "me"}

// traced returns a slow GET that has failed.
func traced() *observe.Trace {
	return &observe.Trace{
		Execution: local.Execution{
			Command: command.ByName([]byte("get")), Ended: time.Unix(1000, 0), Took: 90 * time.Millisecond, Client: "[::1]:5000", Name: "web",
			Delays: local.Delays{Server: "a", Queued: 30 * time.Millisecond, Served: 20 * time.Millisecond, Unread: 7},
		},
		Key: []byte("k\xff\x00\u00e9"), Address: "10.0.0.1:6379", Failed: true, Error: "WRONGTYPE",
	}
}

// describe returns a text with the spans in data, in their order.
func describe(t *testing.T, data *tracepb.TracesData) string {
	t.Helper()
	var b strings.Builder
	for _, r := range data.ResourceSpans {
		for _, a := range r.Resource.Attributes {
			if strings.HasPrefix(a.Key, "service.") {
				fmt.Fprintf(&b, "%s=%s ", a.Key, a.Value.GetStringValue())
			}
		}
		for _, scope := range r.ScopeSpans {
			for _, s := range scope.Spans {
				from, to := time.Unix(0, int64(s.StartTimeUnixNano)), time.Unix(0, int64(s.EndTimeUnixNano))
				fmt.Fprintf(&b, "\n%s %v from %v to %v status=%v %q child=%v", s.Name, s.Kind, from.Sub(time.Unix(1000, 0)), to.Sub(time.Unix(1000, 0)),
					s.Status.GetCode(), s.Status.GetMessage(), len(s.ParentSpanId) > 0)
				for _, a := range s.Attributes {
					fmt.Fprintf(&b, " %s=%v", a.Key, a.Value.Value)
				}
				for _, e := range s.Events {
					fmt.Fprintf(&b, " %q=%v", e.Name, e.Attributes[0].Value.Value)
				}
			}
		}
	}
	return b.String()
}

func TestTraceReachesCollectorWithTLSAndHeaders(t *testing.T) {
	t.Setenv("OTEL_SERVICE_NAME", "cache")
	t.Setenv("COLLECTOR_HEADERS", "api-key=hunter2")
	received := make(chan *tracepb.TracesData, 1)
	collector := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		data := &tracepb.TracesData{}
		if err == nil {
			err = proto.Unmarshal(body, data)
		}
		if err != nil || r.URL.Path != "/v1/traces" || r.Header.Get("Api-Key") != "hunter2" || r.Header.Get("Content-Type") != "application/x-protobuf" {
			t.Errorf("got %v %s %v", err, r.URL, r.Header)
		}
		received <- data
	}))
	defer collector.Close()
	file := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: collector.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Parse("test", []byte("pools: {main: {embedded: 1}}\ntracing: {endpoint: '"+collector.URL+"', headers_env: COLLECTOR_HEADERS, ca_file: '"+file+"'}"))
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	counts := &observe.TraceCounts{}
	e, err := New(&cfg.Tracing, process, counts, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	e.Queue().Add(traced())
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	e.Run(ctx)
	want := `service.instance.id=me service.name=cache service.version=1.2.3 
wait for server SPAN_KIND_INTERNAL from -50ms to -20ms status=STATUS_CODE_UNSET "" child=true
server SPAN_KIND_INTERNAL from -20ms to 0s status=STATUS_CODE_UNSET "" child=true
GET SPAN_KIND_CLIENT from -90ms to 0s status=STATUS_CODE_ERROR "WRONGTYPE" child=false db.system.name=&{redis} db.operation.name=&{GET} ` +
		"ringmain.key=&{k\uFFFD\x00\u00e9} ringmain.node=&{a} server.address=&{10.0.0.1} server.port=&{6379} ringmain.client.name=&{web} " +
		`client.address=&{::1} client.port=&{5000} error.type=&{WRONGTYPE} db.response.status_code=&{WRONGTYPE} "client has unread replies"=&{7}`
	if got := describe(t, <-received); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if log.Len() > 0 || counts.Sent.Load() != 1 {
		t.Errorf("%d traces are sent, and the log is %s", counts.Sent.Load(), &log)
	}
}

func TestWithoutTracesThereIsNoExporter(t *testing.T) {
	for _, cfg := range []config.Tracing{{Slow: true, Sample: 1}, {Endpoint: "http://localhost:4318"}} {
		if e, err := New(&cfg, process, nil, nil); e != nil || err != nil || e.Queue() != nil {
			t.Errorf("%+v: %v, %v", cfg, e, err)
		}
	}
}

// fakeCollector is a client whose answers the test decides.
type fakeCollector struct {
	answer func(context.Context) error
	spans  []int // in each request
	at     []time.Duration
	began  time.Time
}

func (*fakeCollector) Start(context.Context) error { return nil }
func (*fakeCollector) Stop(context.Context) error  { return nil }
func (f *fakeCollector) UploadTraces(ctx context.Context, list []*tracepb.ResourceSpans) error {
	f.spans = append(f.spans, len(list[0].ScopeSpans[0].Spans))
	f.at = append(f.at, time.Since(f.began))
	return f.answer(ctx)
}

// running runs an exporter with a fake collector in a bubble of synctest, whose clock only moves while all goroutines wait.
// It returns when the exporter has ended.
func running(t *testing.T, answer func(context.Context) error, during func(*observe.TraceQueue, *fakeCollector)) (f *fakeCollector, counts *observe.TraceCounts, log string, took time.Duration) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var lines strings.Builder
		logger := slog.New(slog.NewTextHandler(&lines, nil))
		f, counts = &fakeCollector{answer: answer, began: time.Now()}, &observe.TraceCounts{}
		e := &Exporter{queue: observe.NewTraceQueue(true, 0, counts), counts: counts, log: logger, otlp: otlptrace.NewUnstarted(f), spans: newSpans(process, logger), wait: interval}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			e.Run(ctx)
		}()
		during(e.queue, f)
		synctest.Wait()
		before := time.Now()
		cancel()
		<-ended
		took, log = time.Since(before), lines.String()
	})
	return f, counts, log, took
}

func get() *observe.Trace {
	return &observe.Trace{Execution: local.Execution{Command: command.ByName([]byte("get")), Ended: time.Now()}}
}

func TestCollectorThatFailsGetsTheTracesLater(t *testing.T) {
	failures := 3
	f, counts, log, _ := running(t, func(context.Context) error {
		if failures--; failures >= 0 {
			return &refusal{http.StatusServiceUnavailable}
		}
		return nil
	}, func(q *observe.TraceQueue, f *fakeCollector) {
		q.Add(get())
		<-time.After(time.Minute)
	})
	if want := []time.Duration{1 * time.Second, 3 * time.Second, 7 * time.Second, 15 * time.Second}; !slices.Equal(f.at, want) {
		t.Errorf("attempts at %v, want %v", f.at, want)
	}
	if counts.Sent.Load() != 1 || counts.Failed.Load() != 0 || strings.Count(log, "cannot be sent") != 1 || strings.Count(log, "sent again") != 1 {
		t.Errorf("%d sent, %d failed\n%s", counts.Sent.Load(), counts.Failed.Load(), log)
	}
}

func TestTracesAreDroppedIfCollectorStaysDown(t *testing.T) {
	f, counts, log, took := running(t, func(context.Context) error { return errors.New("connection refused") }, func(q *observe.TraceQueue, f *fakeCollector) {
		for range 100_000 {
			q.Add(get())
		}
		<-time.After(time.Hour)
	})
	total := counts.Sent.Load() + counts.Dropped.Load() + counts.Failed.Load()
	if total != 100_000 || counts.Failed.Load() == 0 || counts.Dropped.Load() == 0 || strings.Count(log, "level=WARN") != 1 || took != 0 {
		t.Errorf("%d of the traces are counted after %d requests; it stopped after %v\n%s", total, len(f.at), took, log)
	}
	if n := slices.Max(f.spans); n > maxBatch {
		t.Errorf("%d spans in a request", n)
	}
}

func TestInvalidTracesAreSentOnce(t *testing.T) {
	f, counts, _, _ := running(t, func(context.Context) error { return &refusal{http.StatusBadRequest} }, func(q *observe.TraceQueue, f *fakeCollector) {
		q.Add(get())
		<-time.After(time.Hour)
	})
	if len(f.at) != 1 || counts.Failed.Load() != 1 {
		t.Errorf("%d requests, %d failed", len(f.at), counts.Failed.Load())
	}
}

func TestCollectorThatHangsDelaysTheEndOnlyALittle(t *testing.T) {
	_, counts, _, took := running(t, func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}, func(q *observe.TraceQueue, f *fakeCollector) {
		for range 2000 {
			q.Add(get())
		}
		<-time.After(2 * interval)
	})
	if took != stopTimeout || counts.Failed.Load() != 2000 {
		t.Errorf("it stopped after %v, and %d traces have failed", took, counts.Failed.Load())
	}
}
