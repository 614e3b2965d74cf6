package tracing

import (
	"context"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	semconv "go.opentelemetry.io/otel/semconv/v1.45.0"
	"go.opentelemetry.io/otel/trace"

	"ringmain/proxy/observe"
)

// spans creates the spans of commands and collects them. It implements sdk.SpanProcessor, and only one goroutine uses it.
type spans struct {
	tracer   trace.Tracer
	ended    []sdk.ReadOnlySpan
	commands int // how many commands these spans belong to
}

func newSpans(of Process, log *slog.Logger) *spans {
	about, err := resource.New(context.Background(),
		resource.WithAttributes(semconv.ServiceName("ringmain"), semconv.ServiceVersion(of.Version), semconv.ServiceInstanceID(of.Instance)),
		resource.WithTelemetrySDK(), resource.WithFromEnv())
	if err != nil {
		log.Warn("OTEL_RESOURCE_ATTRIBUTES is invalid, so traces may lack some of its attributes")
	}
	s := &spans{}
	provider := sdk.NewTracerProvider(sdk.WithResource(about), sdk.WithSampler(sdk.AlwaysSample()), sdk.WithSpanProcessor(s))
	s.tracer = provider.Tracer("ringmain", trace.WithInstrumentationVersion(of.Version))
	return s
}

// OnStart implements sdk.SpanProcessor.
func (s *spans) OnStart(context.Context, sdk.ReadWriteSpan) {}

// OnEnd implements sdk.SpanProcessor.
func (s *spans) OnEnd(span sdk.ReadOnlySpan) { s.ended = append(s.ended, span) }

// Shutdown implements sdk.SpanProcessor.
func (s *spans) Shutdown(context.Context) error { return nil }

// ForceFlush implements sdk.SpanProcessor.
func (s *spans) ForceFlush(context.Context) error { return nil }

// clear removes all spans.
func (s *spans) clear() {
	clear(s.ended)
	s.ended, s.commands = s.ended[:0], 0
}

// Ringmain's own attributes. OpenTelemetry's semantic conventions have no names for them.
const (
	keyAttribute        = attribute.Key("ringmain.key")
	nodeAttribute       = attribute.Key("ringmain.node")
	clientNameAttribute = attribute.Key("ringmain.client.name")
	unreadAttribute     = attribute.Key("ringmain.client.unread_bytes")
)

// add adds a span for a command, and a child span for each phase: the wait for the server, and the time of the server
// itself.
func (s *spans) add(c *observe.Trace) {
	s.commands++
	started := c.Ended.Add(-c.Took)
	ctx, span := s.tracer.Start(context.Background(), operation(c), trace.WithTimestamp(started), trace.WithSpanKind(trace.SpanKindClient),
		trace.WithAttributes(attributesOf(c)...))
	if c.Unread > 0 {
		span.AddEvent("client has unread replies", trace.WithTimestamp(c.Ended), trace.WithAttributes(unreadAttribute.Int(c.Unread)))
	}
	if c.Server != "" {
		begun := c.Ended.Add(-c.Served)
		if c.Queued > 0 {
			s.addPhase(ctx, "wait for server", begun.Add(-c.Queued), begun)
		}
		s.addPhase(ctx, "server", begun, c.Ended)
	}
	if c.Failed {
		code := text(c.Error)
		if code == "" {
			span.SetAttributes(semconv.ErrorTypeOther)
		} else {
			span.SetAttributes(semconv.ErrorTypeKey.String(code), semconv.DBResponseStatusCode(code))
		}
		span.SetStatus(codes.Error, code)
	}
	span.End(trace.WithTimestamp(c.Ended))
}

// addPhase adds a span for one phase of a command. This span is a child of the span in ctx.
func (s *spans) addPhase(ctx context.Context, name string, from, to time.Time) {
	_, span := s.tracer.Start(ctx, name, trace.WithTimestamp(from))
	span.End(trace.WithTimestamp(to))
}

// operation returns the name of a command, such as GET or CONFIG SET.
func operation(c *observe.Trace) string {
	return strings.ToUpper(strings.ReplaceAll(c.Command.Name, "|", " "))
}

func attributesOf(c *observe.Trace) []attribute.KeyValue {
	all := []attribute.KeyValue{semconv.DBSystemNameRedis, semconv.DBOperationName(operation(c))}
	if c.Key != nil {
		all = append(all, keyAttribute.String(text(string(c.Key))))
	}
	if c.Server != "" {
		all = append(all, nodeAttribute.String(text(c.Server)))
		all = appendAddress(all, c.Address, semconv.ServerAddress, semconv.ServerPort)
	}
	if c.Name != "" {
		all = append(all, clientNameAttribute.String(text(c.Name[:min(len(c.Name), maxName)])))
	}
	return appendAddress(all, c.Client, semconv.ClientAddress, semconv.ClientPort)
}

// maxName is the maximum length of a client's name in a trace, in bytes. Longer names are cut off.
const maxName = 128

// appendAddress appends the parts of an address. The address of a Unix socket is its path.
func appendAddress(all []attribute.KeyValue, address string, host func(string) attribute.KeyValue, port func(int) attribute.KeyValue) []attribute.KeyValue {
	name, number, err := net.SplitHostPort(address)
	n, notNumber := strconv.Atoi(number)
	switch {
	case address == "":
		return all
	case err != nil || notNumber != nil:
		return append(all, host(text(strings.TrimPrefix(address, "unix:"))))
	}
	return append(all, host(text(name)), port(n))
}

// text replaces bytes that are not valid UTF-8, because Protocol Buffers refuse them.
func text(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }
