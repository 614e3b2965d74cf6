package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

var probeCommand = Command{
	Name: "probe", Arguments: "live|listening|ready|serving [--config FILE | --address HOST:PORT]",
	Summary: "Check whether a running Ringmain is live, listening, ready or serving",
	Details: `Exits with 0 if Ringmain works (live), accepts clients (listening), has also had its first plan if it
has topology.store: follow (ready), or can also serve keys (serving). An application that works
without its cache should wait for listening.

If the check fails, it exits with 1 and prints the reason to standard error. It connects to
admin.probe_address in the configuration or, if there is none, to admin.address. The rest of the
configuration need not be valid.`,
}

const (
	probeTimeout = 2 * time.Second
	// If a response is unexpected, the error contains its first maxReason bytes.
	maxReason = 200
)

var probePaths = map[string]string{"live": "/livez", "listening": "/readyz?plan=optional", "ready": "/readyz", "serving": "/servez"}

// probe runs `ringmain probe`.
func probe(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(probeCommand, stdout, stderr)
	file := flags.Config()
	address := flags.String("address", "", "connect to `HOST:PORT` instead of the address in the configuration")
	rest, code, done := flags.Parse(args)
	switch {
	case done:
		return code
	case len(rest) == 0:
		return flags.UsageError("missing argument live, listening, ready or serving")
	case probePaths[rest[0]] == "":
		return flags.UsageError("unknown probe %q: use live, listening, ready or serving", rest[0])
	case len(rest) > 1:
		return flags.UsageError("unexpected argument %q", rest[1])
	}
	at, err := *address, error(nil)
	if at == "" {
		if at, err = probeAddress(file); err != nil {
			return flags.Fail(err)
		}
	}
	if err := askProbe(ctx, at, probePaths[rest[0]]); err != nil {
		return flags.Fail(fmt.Errorf("%s: %w", at, err))
	}
	fmt.Fprintln(stdout, "ok")
	return ExitOK
}

// probeAddress reads the address for probes from a configuration. It returns an address to which this machine can connect.
func probeAddress(source *Source) (string, error) {
	file := source.String()
	admin, _, err := source.admin()
	if err != nil && source.isInstalled {
		admin, err = installedAddresses(admin, err)
	}
	if err != nil {
		return "", err
	}
	at := admin.ProbeAddress
	if at == "" {
		at = admin.Address
	}
	if at == "" {
		return "", fmt.Errorf("%s has neither admin.probe_address nor admin.address: give --address", file)
	}
	return reachable(file, at, "give --address")
}

// reachable returns the address with which this machine can connect to a listener of Ringmain.
// address is the listener's address in the configuration file. If its port is 0, the system selects a
// port when Ringmain starts, and reachable returns an error. This error message ends with remedy,
// which tells the user what to do.
func reachable(file, address, remedy string) (string, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return "", err
	}
	if port == "0" {
		return "", fmt.Errorf("%s leaves the port to the system (%s): %s", file, address, remedy)
	}
	if host == "localhost" { // in container images without /etc/hosts, the name localhost does not work
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port), nil // connecting to 0.0.0.0 or [::] reaches this machine
}

// askProbe sends a request for a path to the given address. It returns nil if the status of the response is 200.
func askProbe(ctx context.Context, address, path string) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+path, nil)
	if err != nil {
		return err
	}
	response, err := clientFor(address).Do(request)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("no answer within %v", probeTimeout)
	}
	if err != nil {
		return errors.Unwrap(err) // Unwrap removes the URL, because the address in it is not the real one
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode == http.StatusOK {
		return nil
	}
	return unexpectedResponse(response)
}

// clientFor returns an HTTP client that always connects to the given address, and ignores the address in the URL.
func clientFor(address string) *http.Client {
	return clientOver(func(ctx context.Context) (net.Conn, error) { return new(net.Dialer).DialContext(ctx, "tcp", address) })
}

// clientOver returns an HTTP client that gets a connection from dial for each request.
func clientOver(dial func(context.Context) (net.Conn, error)) *http.Client {
	return &http.Client{
		// Unlike the default transport, this transport never uses an HTTP proxy.
		Transport: &http.Transport{
			DisableKeepAlives: true, MaxResponseHeaderBytes: 16 << 10,
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) },
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// unexpectedResponse returns the error for a response with an unexpected status. The error contains the text of
// the response. This text is escaped, because it may come from another program.
func unexpectedResponse(response *http.Response) error {
	why, _ := io.ReadAll(io.LimitReader(response.Body, maxReason))
	return fmt.Errorf("%d %s: %s", response.StatusCode, http.StatusText(response.StatusCode), escape(bytes.TrimSpace(why)))
}
