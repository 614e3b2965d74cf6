package tracing

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"time"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"ringmain/internal/config"
	"ringmain/internal/credentials"
)

// client sends traces to a collector. It implements otlptrace.Client. The official library has a client, too, but that
// one always needs gRPC, even for HTTP, and gRPC would make the program 50 % larger.
type client struct {
	url          string
	header       http.Header
	certificates *credentials.Certificates
	tls          *tls.Config // the TLS configuration of the HTTP client
	http         *http.Client
}

func newClient(cfg *config.Tracing, log *slog.Logger) (*client, error) {
	header, err := cfg.Header()
	if err != nil {
		return nil, fmt.Errorf("tracing: %w", err)
	}
	header.Set("Content-Type", "application/x-protobuf")
	header.Set("User-Agent", "ringmain")
	certificates, err := credentials.ReadCertificates("tracing", cfg.Files(), log, credentials.ForServers)
	if err != nil {
		return nil, err
	}
	return &client{url: cfg.URL(), header: header, certificates: certificates, http: &http.Client{
		// The client follows no redirects, because the headers may be secret, and must not be sent to another server.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}, nil
}

// Start implements otlptrace.Client.
func (c *client) Start(context.Context) error { return nil }

// Stop implements otlptrace.Client.
func (c *client) Stop(context.Context) error {
	c.http.CloseIdleConnections()
	return nil
}

// maxAnswer is the maximum number of bytes that the client reads from an answer. The contents of answers do not matter.
const maxAnswer = 64 << 10

// UploadTraces implements otlptrace.Client.
func (c *client) UploadTraces(ctx context.Context, spans []*tracepb.ResourceSpans) error {
	c.useCertificates()
	// The collector expects an ExportTraceServiceRequest, but the package with this type needs gRPC. TracesData has the same
	// encoding.
	body, err := proto.Marshal(&tracepb.TracesData{ResourceSpans: spans})
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header = c.header.Clone()
	answer, err := c.http.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = answer.Body.Close() }()
	_, _ = io.Copy(io.Discard, io.LimitReader(answer.Body, maxAnswer)) // otherwise, the connection could not be used again
	if answer.StatusCode/100 != 2 {
		return &refusal{answer.StatusCode}
	}
	return nil
}

// useCertificates makes new connections use the current certificates.
func (c *client) useCertificates() {
	current := c.certificates.Config()
	if current == c.tls {
		return
	}
	c.http.CloseIdleConnections()
	c.tls = current
	c.http.Transport = &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: current.Clone(), ForceAttemptHTTP2: true,
		MaxIdleConns: 1, IdleConnTimeout: time.Minute, MaxResponseHeaderBytes: maxAnswer,
	}
}

// refusal is an answer of the collector that is not a success.
type refusal struct{ status int }

func (r *refusal) Error() string {
	return fmt.Sprintf("the collector answers with HTTP status %d %s", r.status, http.StatusText(r.status))
}

// isTemporary reports whether the collector might accept the same traces later, according to the specification of OTLP.
func (r *refusal) isTemporary() bool {
	switch r.status {
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	return false
}
