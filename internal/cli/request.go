package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"net/url"
	"strings"
	"time"
	"unicode"

	"ringmain/internal/admin/progress"
	"ringmain/internal/api"
	"ringmain/internal/serverinfo"
)

const (
	// maxResponse is the maximum size of a response, in bytes. It is large, because some responses have an entry for each
	// server.
	maxResponse = 4 << 20
	// maxRefusal is the maximum length of an error message from the running Ringmain, in bytes. The rest is cut off. An error
	// message about the configuration file has a line for each error in the file, so its maximum is maxFileRefusal.
	maxRefusal     = 1000
	maxFileRefusal = 8000
	// pathOfFileErrors is the only path whose errors are about the configuration file.
	pathOfFileErrors = "/api/reload"
	// operatorTimeout is how long the running Ringmain may be silent.
	operatorTimeout = 3 * time.Minute
)

// ask sends a request, and decodes the response into v, unless v is nil. Only requests with GET need no privilege.
func (o *operator) ask(ctx context.Context, method, path string, v any) (err error) {
	var via route
	if method != http.MethodGet {
		if via, err = o.privileged(ctx, o.token); err != nil {
			return err
		}
	}
	return o.send(ctx, via, method, path, v)
}

// send is ask over a given route, which it closes.
func (o *operator) send(ctx context.Context, via route, method, path string, v any) (err error) {
	defer via.close()
	if o.flags == nil {
		return o.exchange(ctx, via, method, path, v)
	}
	o.flags.waitFor(ctx, "a response of the Ringmain at "+o.address, func(ctx context.Context) { err = o.exchange(ctx, via, method, path, v) })
	return err
}

// exchange does the work of send. It passes Ringmain's reports on to progress.Set.
func (o *operator) exchange(ctx context.Context, via route, method, path string, v any) error {
	limited, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(operatorTimeout, cancel)
	defer silence.Stop()
	trace := &httptrace.ClientTrace{Got1xxResponse: func(_ int, header textproto.MIMEHeader) error {
		o.costs.printHeader(header.Get(api.CostHeader))
		if what, err := url.QueryUnescape(header.Get(progress.Header)); err == nil && what != "" {
			silence.Reset(operatorTimeout)
			progress.Set(ctx, what+o.step)
		}
		return nil
	}}
	request, err := http.NewRequestWithContext(httptrace.WithClientTrace(limited, trace), method, "http://localhost"+path, nil)
	if err != nil {
		return err
	}
	request.Header.Set(progress.Header, "true")
	client := clientFor(o.address)
	if o.isRemote {
		via.token = o.token
	}
	if via.socket != nil {
		client, request.Host = clientOver(func(context.Context) (net.Conn, error) { return via.socket, nil }), o.address
	} else if via.token != "" {
		request.Header.Set("Authorization", "Bearer "+via.token)
	}
	asked := time.Now()
	response, err := client.Do(request)
	var failed *net.OpError
	switch {
	case ctx.Err() != nil:
		return errors.New("interrupted, but the running Ringmain continues what it has begun")
	case limited.Err() != nil:
		return fmt.Errorf("%s: no response within %v: see Ringmain's log", o.address, operatorTimeout)
	case errors.As(err, &failed) && failed.Op == "dial":
		return o.unreachable(failed)
	case err != nil: // Unwrap removes the URL, whose address is not the real one
		return fmt.Errorf("%s: the connection has ended without a response (%w): see Ringmain's log", o.address, errors.Unwrap(err))
	}
	defer func() { _ = response.Body.Close() }()
	if shown, err := http.ParseTime(response.Header.Get("Date")); err == nil && o.noteClock != nil {
		o.noteClock(serverinfo.ClockError(shown, asked.Truncate(time.Second), time.Now()))
	}
	body := io.LimitReader(response.Body, maxResponse)
	if response.StatusCode != http.StatusOK {
		return o.refusal(via, response.StatusCode, body, strings.HasPrefix(path, pathOfFileErrors))
	}
	if v == nil {
		return nil
	}
	if err := json.NewDecoder(body).Decode(v); err != nil {
		return fmt.Errorf("%s: the program at this address is not Ringmain: check admin.address", o.address)
	}
	return nil
}

// refused is an error that the running Ringmain has sent.
type refused struct {
	status int
	text   string
}

// Error implements error.
func (r *refused) Error() string { return r.text }

// statusOf returns the HTTP status of an error that Ringmain has sent, and 0 for all others.
func statusOf(err error) int {
	if r, ok := errors.AsType[*refused](err); ok {
		return r.status
	}
	return 0
}

// denies reports whether an HTTP status says that the sender lacks the privilege for a request.
func denies(status int) bool {
	return status == http.StatusUnauthorized || status == http.StatusForbidden
}

// refusal returns the error in a response. This error has a single line, unless it is about the configuration file.
func (o *operator) refusal(via route, status int, body io.Reader, aboutFile bool) error {
	var answer api.Failure
	err := json.NewDecoder(body).Decode(&answer)
	if o.isRemote {
		if refusal := o.remoteRefusal(status, err == nil); refusal != nil {
			return refusal
		}
	}
	switch {
	case err != nil || answer.Error == "":
		return fmt.Errorf("%s: %d %s: the program at this address is not Ringmain: check admin.address", o.address, status, http.StatusText(status))
	case denies(status) && via.socket == nil:
		return &refused{status, o.aboutToken(status)}
	case status == http.StatusNotFound && answer.Error == api.UnknownRequest:
		return &refused{status, "the running Ringmain does not know this request: upgrade it to the version of this program"}
	}
	lines, most := []string{answer.Error}, maxRefusal
	if aboutFile {
		lines, most = strings.Split(answer.Error, "\n"), maxFileRefusal
	}
	for i := range lines {
		lines[i] = printable(lines[i])
	}
	shown := strings.Join(lines, "\n")
	return &refused{status, strings.ToValidUTF8(shown[:min(len(shown), most)], "")}
}

// printable replaces all characters that are not printable, because such characters could change the state of the
// terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, text)
}
