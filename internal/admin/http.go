package admin

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"
)

// Limits for the connections of one listener. idleTimeout is short: most clients wait longer before their
// next request, so it is not useful to keep their connections open.
const (
	maxConnections = 32
	maxHeader      = 8 << 10
	headerTimeout  = 2 * time.Second
	readTimeout    = 5 * time.Second
	writeTimeout   = 10 * time.Second
	idleTimeout    = 3 * time.Second
	// shutdownTimeout is how long a stopping server waits for pending responses.
	shutdownTimeout = time.Second
)

// serve responds to the requests on a listener until ctx ends, and closes the listener.
func (a *Admin) serve(ctx context.Context, l net.Listener, h http.Handler) error {
	server := &http.Server{
		Handler:                      markBusy(h),
		ConnContext:                  withConn,
		DisableGeneralOptionsHandler: true,
		ReadHeaderTimeout:            headerTimeout,
		ReadTimeout:                  readTimeout,
		WriteTimeout:                 writeTimeout,
		IdleTimeout:                  idleTimeout,
		MaxHeaderBytes:               maxHeader,
		ErrorLog:                     slog.NewLogLogger(a.opt.Log.Handler(), slog.LevelWarn),
	}
	limited := &limitedListener{Listener: l, limit: maxConnections}
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	err := server.Serve(limited)
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	// Without the next two lines, Shutdown would close connections on which a request has just
	// arrived.
	server.SetKeepAlivesEnabled(false)
	limited.awaitEnd(last)
	if server.Shutdown(last) != nil {
		_ = server.Close() // the remaining clients do not read their responses
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// guard allows only GET and HEAD requests, and only for the paths in the map routes.
func guard(routes map[string]http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		route, known := routes[r.URL.Path]
		switch {
		case !known:
			http.Error(w, "not found", http.StatusNotFound)
		case r.Method != http.MethodGet && r.Method != http.MethodHead:
			w.Header().Set("Allow", "GET, HEAD")
			http.Error(w, "only GET and HEAD are allowed", http.StatusMethodNotAllowed)
		default:
			route.ServeHTTP(w, r)
		}
	})
}

// addSafetyHeaders adds headers that tell browsers not to cache responses, and not to run anything in them.
func addSafetyHeaders(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header := w.Header()
		header.Set("Cache-Control", "no-store")
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
		h.ServeHTTP(w, r)
	})
}

// localOnly refuses requests with a host name other than localhost. This prevents DNS rebinding. In such an
// attack, the owner of a web page points the page's host name to this machine. The page can then read
// Ringmain's responses in the browser of its visitor.
func localOnly(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !isLocalHost(r.Host) {
			http.Error(w, "use localhost or an IP address as the host", http.StatusMisdirectedRequest)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// isLocalHost reports whether a Host header is localhost or an IP address. It also returns true if the
// header is empty: only clients with HTTP/1.0 can omit this header, and browsers do not use HTTP/1.0.
func isLocalHost(header string) bool {
	host := header
	if h, _, err := net.SplitHostPort(header); err == nil {
		host = h
	} else if n := len(host); n > 2 && host[0] == '[' && host[n-1] == ']' {
		host = host[1 : n-1]
	}
	if host == "" || strings.EqualFold(host, "localhost") {
		return true
	}
	_, err := netip.ParseAddr(host)
	return err == nil
}
