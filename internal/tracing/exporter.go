// Package tracing sends traces of commands to an OpenTelemetry collector, with OTLP over HTTP.
package tracing

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"time"

	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"

	"ringmain/internal/config"
	"ringmain/proxy/observe"
)

const (
	// maxBatch is how many commands are sent in one request.
	maxBatch = 512
	// interval is how long a trace waits for other traces before they are sent together.
	interval = time.Second
	// The time between two attempts doubles with each failure, up to maxInterval.
	maxInterval = 30 * time.Second
	// attempts is the maximum number of attempts to send the same traces, if the collector is down or overloaded.
	attempts = 6
	// requestTimeout is how long the collector may take to accept traces.
	requestTimeout = 10 * time.Second
	// stopTimeout is how long the exporter may take to send the last traces when it stops.
	stopTimeout = 2 * time.Second
)

// Process describes this process in the traces. If the environment variables OTEL_SERVICE_NAME and OTEL_RESOURCE_ATTRIBUTES
// are set, their values replace this description.
type Process struct{ Version, Instance string }

// Exporter sends traces to a collector. Its settings never change: if a reload changes the settings, Ringmain creates a
// new Exporter.
type Exporter struct {
	queue    *observe.TraceQueue
	counts   *observe.TraceCounts
	log      *slog.Logger
	endpoint string
	otlp     *otlptrace.Exporter
	spans    *spans

	// Only Run uses the fields below.
	wait     time.Duration // time until the next attempt
	attempt  int           // how many attempts to send the current batch have failed
	refusing bool          // the latest attempt has failed
}

// New returns an Exporter, or nil if no commands are traced. It starts nothing. The Exporter updates counts.
func New(cfg *config.Tracing, of Process, counts *observe.TraceCounts, log *slog.Logger) (*Exporter, error) {
	if cfg.Endpoint == "" || !cfg.Slow && cfg.Sample == 0 {
		return nil, nil
	}
	client, err := newClient(cfg, log)
	if err != nil {
		return nil, err
	}
	return &Exporter{
		queue: observe.NewTraceQueue(cfg.Slow, cfg.Sample, counts), counts: counts, log: log, endpoint: cfg.URL(),
		otlp: otlptrace.NewUnstarted(client), spans: newSpans(of, log), wait: interval,
	}, nil
}

// Queue returns the queue for the event loops. It is nil if e is nil.
func (e *Exporter) Queue() *observe.TraceQueue {
	if e == nil {
		return nil
	}
	return e.queue
}

// Run sends the traces from the queue until ctx ends. Then it sends the remaining traces, for at most stopTimeout.
func (e *Exporter) Run(ctx context.Context) {
	sending, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	late := time.AfterFunc(math.MaxInt64, stop) // cancels `sending` when stopTimeout has passed since the end of ctx
	defer late.Stop()
	defer context.AfterFunc(ctx, func() { late.Reset(stopTimeout) })()
	_ = e.otlp.Start(sending) // only fails if it is called twice
	defer func() { _ = e.otlp.Shutdown(sending) }()
	timer := time.NewTimer(e.wait)
	defer timer.Stop()
	for {
		queue := e.queue.Commands()
		if e.spans.commands >= maxBatch {
			queue = nil // take no more commands until the current batch is sent or dropped
		}
		select {
		case c := <-queue:
			if e.spans.add(c); e.spans.commands < maxBatch || e.refusing {
				continue
			}
		case <-timer.C:
		case <-ctx.Done():
			e.finish(sending)
			return
		}
		e.send(sending)
		timer.Reset(e.wait)
	}
}

// finish makes one attempt to send all remaining traces.
func (e *Exporter) finish(ctx context.Context) {
	for {
		select {
		case c := <-e.queue.Commands():
			if e.spans.add(c); e.spans.commands < maxBatch {
				continue
			}
		default:
			e.attempt = attempts
			e.send(ctx)
			return
		}
		e.attempt = attempts
		e.send(ctx)
	}
}

// send sends the current batch. If this fails, but the collector might accept the batch later, the batch is kept.
func (e *Exporter) send(ctx context.Context) {
	n := uint64(e.spans.commands)
	if n == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err := e.otlp.ExportSpans(ctx, e.spans.ended)
	if err == nil {
		e.counts.Sent.Add(n)
		if e.refusing {
			e.log.Info("traces are sent again", "endpoint", e.endpoint)
		}
		e.spans.clear()
		e.wait, e.attempt, e.refusing = interval, 0, false
		return
	}
	if errors.Is(err, context.Canceled) { // because Ringmain stops
		err = errors.New("the collector did not answer in time")
	}
	if !e.refusing {
		e.refusing = true
		e.log.Warn("traces cannot be sent: commands are not affected", "endpoint", e.endpoint, "cause", err)
	}
	e.wait = min(2*e.wait, maxInterval)
	refusal := (*refusal)(nil)
	if e.attempt++; e.attempt >= attempts || errors.As(err, &refusal) && !refusal.isTemporary() {
		e.counts.Failed.Add(n)
		e.spans.clear()
		e.attempt = 0
	}
}
