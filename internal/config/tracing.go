package config

import (
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"
)

// Tracing is the section tracing: Ringmain can send traces of commands to an OpenTelemetry collector. A trace shows
// which server executed a command, and how long each step took. By default, Ringmain sends no traces.
type Tracing struct {
	// Endpoint is the URL of a collector that accepts OTLP over HTTP, such as http://localhost:4318. Ringmain adds
	// /v1/traces, unless the URL already ends with it. If empty, there are no traces.
	Endpoint string `yaml:"endpoint" reload:"live"`
	// Slow makes Ringmain send a trace of each command that it adds to the log of slow commands.
	Slow bool `yaml:"slow" reload:"live"`
	// Sample is the share of all commands that Ringmain traces: 0 to 1. With 0.001, Ringmain traces one in 1,000
	// commands, selected at random.
	Sample float64 `yaml:"sample" reload:"live"`
	// HeadersFile is a file with HTTP headers for the collector, such as api-key=SECRET. Write each header on its own
	// line, or put commas between the headers. %20 stands for a space, and %2C for a comma.
	HeadersFile string `yaml:"headers_file" reload:"live"`
	// HeadersEnv is the name of an environment variable with the headers, such as OTEL_EXPORTER_OTLP_HEADERS. It can be
	// set instead of HeadersFile.
	HeadersEnv string `yaml:"headers_env" reload:"live"`
	// Headers has the headers themselves, after Load has read them from HeadersFile or HeadersEnv.
	Headers Secret `yaml:"-"`
	// CAFile is a file with the certificates of one or more CAs, in PEM format. One of them must have signed the
	// certificate of the collector. If empty, Ringmain trusts the CAs of the operating system.
	CAFile string `yaml:"ca_file" reload:"live"`
}

const (
	// maxEndpoint is the maximum length of the collector's URL, in bytes.
	maxEndpoint = 1024
	tracesPath  = "/v1/traces"
)

func (t *Tracing) source() source {
	return source{"headers", &t.Headers, &t.HeadersFile, &t.HeadersEnv}
}

// Files returns the paths of the certificate files for connections to the collector.
func (t *Tracing) Files() CertificateFiles { return CertificateFiles{CA: t.CAFile, keyOfCA: "ca_file"} }

// URL returns the URL that traces are sent to. The endpoint must be valid.
func (t *Tracing) URL() string {
	base := strings.TrimRight(t.Endpoint, "/")
	return strings.TrimSuffix(base, tracesPath) + tracesPath
}

var errHeader = errors.New("the headers must be written as name=value, one in each line or with commas between them")

// Header returns the HTTP headers for the collector. Errors do not contain the headers.
func (t *Tracing) Header() (http.Header, error) {
	header := http.Header{}
	for pair := range strings.FieldsFuncSeq(t.Headers.Reveal(), func(r rune) bool { return r == ',' || r == '\n' || r == '\r' }) {
		if pair = strings.TrimSpace(pair); pair == "" {
			continue
		}
		name, written, _ := strings.Cut(pair, "=")
		name = strings.TrimSpace(name)
		value, err := url.PathUnescape(strings.TrimSpace(written))
		if err != nil || value == "" || !isHeaderName(name) || strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r > '~' }) {
			return nil, errHeader
		}
		header.Set(name, value)
	}
	return header, nil
}

// isHeaderName reports whether s can be the name of an HTTP header.
func isHeaderName(s string) bool {
	return isWord(strings.ReplaceAll(s, "-", "")) && strings.Trim(s, "-") != ""
}

// tracing checks the section tracing.
func (v *validator) tracing(t *Tracing) {
	inRange(v, "tracing.sample", t.Sample, 0, 1)
	if t.source().given() > 1 {
		v.problem("tracing", "give either headers_file or headers_env, not both")
	}
	if t.Endpoint == "" {
		return
	}
	switch u, err := url.Parse(t.Endpoint); {
	case len(t.Endpoint) > maxEndpoint:
		v.problem("tracing.endpoint", "must be at most %d bytes, is %d", maxEndpoint, len(t.Endpoint))
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "":
		v.problem("tracing.endpoint", "must be a URL such as http://localhost:4318, is %q", clip(t.Endpoint))
	case u.User != nil:
		v.problem("tracing.endpoint", "must not contain a login: write it as a header into headers_file, such as authorization=Basic%%20…")
	case u.RawQuery != "" || u.Fragment != "":
		v.problem("tracing.endpoint", "must not contain ? or #")
	}
}

// readHeaders reads the headers for the collector.
func (v *validator) readHeaders(t *Tracing) {
	if t.source().given() != 1 {
		return
	}
	key, err := t.source().read()
	if err == nil {
		_, err = t.Header()
	}
	if err != nil {
		v.problem(strings.TrimSuffix("tracing."+key, "."), "%v%s", err, noteUnseen(*t.source().secret))
	}
}

// tracingWarnings adds warnings if the collector will probably get no traces, or if others on the network can read the
// HTTP headers that Ringmain sends to the collector.
func (v *validator) tracingWarnings(t *Tracing) {
	u, err := url.Parse(t.Endpoint)
	if err != nil || t.Endpoint == "" {
		return
	}
	if u.Port() == "4317" {
		v.problem("tracing.endpoint", "port 4317 is usually for OTLP over gRPC, but Ringmain uses HTTP, usually on port 4318")
	}
	at, err := splitAddress(net.JoinHostPort(u.Hostname(), "1"))
	if u.Scheme == "http" && err == nil && !at.local() && t.source().given() > 0 {
		v.problem("tracing.endpoint", "the headers are not encrypted, so others on the network can read them: use https")
	}
	if !t.Slow && t.Sample == 0 {
		v.problem("tracing", "sends no traces: set slow: true, or sample to a number above 0")
	}
}
