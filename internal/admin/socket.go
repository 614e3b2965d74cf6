package admin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"sync"

	"ringmain/internal/admin/owner"
)

// SocketPath is where a Ringmain without a token tells the id of its socket (package owner), as a Socket. With a token,
// the status is 404.
const SocketPath = apiPrefix + "socket"

// Socket is the response at SocketPath. A request on the socket must have admin.address as its Host.
type Socket struct {
	ID string `json:"id"`
}

// Serve responds to requests on the TCP listener l, and on a socket of package owner, until ctx ends. Then it closes both. The
// address of l must be reachable from this machine only, because Serve also offers the API for operators. Serve returns nil
// when all its goroutines have ended, or an error if it cannot continue.
func (a *Admin) Serve(ctx context.Context, l net.Listener) error {
	socket, id, err := owner.Listen()
	if err != nil {
		a.opt.Log.Warn("cannot open the socket for operators, so their commands need admin.token_file", "cause", err)
		return a.serve(ctx, l, a.all)
	}
	ctx, end := context.WithCancel(ctx)
	var second sync.WaitGroup
	var socketErr error
	second.Go(func() {
		defer end()
		socketErr = a.serve(ctx, socket, identify(l.Addr().String(), a.all))
	})
	err = a.serve(ctx, l, withValue(socketKey{}, Socket{id}, a.all))
	end()
	second.Wait()
	return errors.Join(err, socketErr)
}

// Keys in the context of a request: of the Socket if it came over TCP, and of the caller if it came over the socket.
type (
	socketKey struct{}
	callerKey struct{}
)

// caller is a process that has connected to the socket. refusal is nil if it may operate Ringmain.
type caller struct{ refusal error }

func withValue(key, value any, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), key, value)))
	})
}

// identify adds the caller to the requests on the socket that belongs to a TCP address.
func identify(address string, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		uid, err := owner.Check(r.Context().Value(connKey{}).(*limitedConn).Conn)
		// Otherwise, a program at the address of a stopped Ringmain could send its operator to the socket of another one.
		if err == nil && !sameAddress(r.Host, address) {
			err = fmt.Errorf("this Ringmain has the admin.address %s: give its configuration file with --config", address)
		}
		r = r.WithContext(context.WithValue(r.Context(), callerKey{}, caller{err}))
		r.RemoteAddr = fmt.Sprint("uid ", uid)
		h.ServeHTTP(w, r)
	})
}

func sameAddress(a, b string) bool {
	one, errOne := netip.ParseAddrPort(a)
	other, errOther := netip.ParseAddrPort(b)
	return errOne == nil && errOther == nil && one.Addr().Unmap() == other.Addr().Unmap() && one.Port() == other.Port()
}

// socket handles requests for SocketPath.
func (a *Admin) socket(w http.ResponseWriter, r *http.Request) {
	socket, open := r.Context().Value(socketKey{}).(Socket)
	if !open || a.token.Load() != nil {
		notFound(w)
	} else if allow(w, r, http.MethodGet, http.MethodHead) {
		reply(w, http.StatusOK, socket)
	}
}
