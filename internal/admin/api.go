package admin

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"ringmain/internal/api"
)

const (
	apiPrefix = "/api/"
	// changeTimeout is the maximum time for which a request waits until its change is complete, unless keys are moving. It is long because some
	// changes have to wait for pending commands.
	changeTimeout = 2 * time.Minute
)

// withAPI adds the API to the handler h. The returned handler calls h for all requests that are not for the API.
func (a *Admin) withAPI(h http.Handler) http.Handler {
	if a.opt.Operator == nil {
		return h
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.EscapedPath(), apiPrefix) {
			a.api(w, r)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// api handles the requests of operators. Every change requires the token or the socket of package owner, so a web page
// cannot make a browser send one.
func (a *Admin) api(w http.ResponseWriter, r *http.Request) {
	path, err := segments(r.URL.EscapedPath())
	if err == nil {
		err = a.checkNoLogin(path, r.URL.Query())
	}
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	if a.opt.Attend != nil {
		defer a.opt.Attend(r.Context())()
	}
	switch {
	case len(path) == 1:
		a.processAPI(w, r, path[0])
	case len(path) == 3 && path[0] == "pools":
		a.poolAPI(w, r, path[1], path[2])
	case len(path) == 5 && path[0] == "pools":
		a.serverAPI(w, r, path[1], path[2], path[3], path[4])
	default:
		notFound(w)
	}
}

func notFound(w http.ResponseWriter) { refuse(w, http.StatusNotFound, errors.New(api.UnknownRequest)) }

// processAPI handles requests for /api/WHAT. These requests concern the whole process.
func (a *Admin) processAPI(w http.ResponseWriter, r *http.Request, what string) {
	switch what {
	case "pools":
		if allow(w, r, http.MethodGet, http.MethodHead) {
			a.awaitService(r.Context())
			reply(w, http.StatusOK, api.PoolList{Pools: a.opt.Operator.Pools()})
		}
	case "topology":
		if allow(w, r, http.MethodGet, http.MethodHead) {
			pools := slices.DeleteFunc(a.opt.Operator.Pools(), func(p api.PoolState) bool { return p.OnNodeDown != "reroute" && !p.Managed })
			reply(w, http.StatusOK, api.PoolList{Pools: pools})
		}
	case "stats":
		if allow(w, r, http.MethodGet, http.MethodHead) {
			reply(w, http.StatusOK, a.figures())
		}
	case "quorums":
		if allow(w, r, http.MethodGet, http.MethodHead) {
			reply(w, http.StatusOK, map[string]any{"quorums": a.quorums(time.Now())})
		}
	case "lacking-locks":
		a.lackingLocks(w, r)
	case "status":
		if allow(w, r, http.MethodGet, http.MethodHead) {
			a.awaitService(r.Context())
			reply(w, http.StatusOK, a.statusFor(r))
		}
	case "history":
		a.serveHistory(w, r)
	case "where":
		a.where(w, r)
	case "slowlog", "clients", "locks", "events":
		a.activity(w, r, what)
	case "keys":
		if allow(w, r, http.MethodGet, http.MethodHead) && a.mayWatch(w, r) {
			reply(w, http.StatusOK, a.hotKeys())
		}
	case "socket":
		a.socket(w, r)
	case "adopt-counters":
		a.adoptCounters(w, r)
	case "config":
		a.config(w, r)
	case "reload":
		if r.Method == http.MethodPost {
			a.reload(w, r)
		} else {
			a.preview(w, r)
		}
	default:
		notFound(w)
	}
}

// poolAPI handles /api/pools/POOL/WHAT.
func (a *Admin) poolAPI(w http.ResponseWriter, r *http.Request, pool, what string) {
	switch what {
	case "clean":
		a.clean(w, r, pool, api.Configuration.Clean)
	case "leftovers":
		a.clean(w, r, pool, api.Configuration.CleanLeftovers)
	case "servers":
		a.servers(w, r, pool)
	case api.ResetServers:
		a.changeServers(w, r, pool, api.ServerChange{Action: api.ResetServers})
	case "move":
		a.steerMove(w, r, pool)
	case "rehome":
		a.rehome(w, r, pool)
	case "backups":
		a.recordBackup(w, r, pool)
	case "restore":
		a.restore(w, r, pool)
	case "adopt":
		a.change(w, r, func(ctx context.Context, empty bool) error { return a.opt.Operator.Adopt(ctx, pool, empty) }, "empty")
	default:
		notFound(w)
	}
}

// serverAPI handles requests for /api/pools/POOL/KIND/SERVER/ACTION. If the kind is "servers", the request
// changes the list of servers. If it is "nodes", the request drains a node, puts it back into use, fails it over, or
// rebuilds a replica.
func (a *Admin) serverAPI(w http.ResponseWriter, r *http.Request, pool, kind, server, action string) {
	switch {
	case kind == "servers":
		a.changeServers(w, r, pool, api.ServerChange{Action: action, Name: server})
	case kind == "nodes" && action == "drain":
		a.change(w, r, func(ctx context.Context, _ bool) error { return a.opt.Operator.Drain(ctx, pool, server) })
	case kind == "nodes" && action == "failover":
		a.failOver(w, r, pool, server)
	case kind == "nodes" && action == "rebuild":
		a.rebuild(w, r, pool, server)
	case kind == "nodes" && action == "undrain":
		a.change(w, r, func(ctx context.Context, _ bool) error { return a.opt.Operator.Undrain(ctx, pool, server) })
	default:
		notFound(w)
	}
}

// segments splits the path of an API request. Names can contain any character, even a slash, if this character is
// escaped.
func segments(escaped string) ([]string, error) {
	parts := strings.Split(strings.TrimPrefix(escaped, apiPrefix), "/")
	for i := range parts {
		var err error
		if parts[i], err = url.PathUnescape(parts[i]); err != nil {
			return nil, err
		}
	}
	return parts, nil
}

// allow reports whether the HTTP method of the request r is one of the given methods. If not, allow sends an error.
func allow(w http.ResponseWriter, r *http.Request, methods ...string) bool {
	if slices.Contains(methods, r.Method) {
		return true
	}
	list := strings.Join(methods, ", ")
	w.Header().Set("Allow", list)
	reply(w, http.StatusMethodNotAllowed, api.Failure{Error: "only " + list + " is allowed"})
	return false
}

// change calls f if the request is valid and authorized. names lists the parameters that the URL can have.
// The URL can set one of them to true or false, and f gets this value. Without a parameter, f gets false.
func (a *Admin) change(w http.ResponseWriter, r *http.Request, f func(ctx context.Context, value bool) error, names ...string) {
	if !a.mayChange(w, r) {
		return
	}
	value, err := onlyParameter(r.URL.RawQuery, names)
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	a.execute(w, r, func(ctx context.Context) (any, error) {
		err := f(ctx, value)
		return withCosts(ctx, map[string]any{"done": true}), err
	})
}

// mayChange reports whether r is a valid request for a change. It does not check the parameters of r. If r is invalid,
// mayChange sends an error. Requests that a web browser sends for a page of another website are refused even if they
// have the token.
func (a *Admin) mayChange(w http.ResponseWriter, r *http.Request) bool {
	if !allow(w, r, http.MethodPost) {
		return false
	}
	if err := http.NewCrossOriginProtection().Check(r); err != nil {
		refuse(w, http.StatusForbidden, errors.New("a web page of another origin cannot change anything"))
		return false
	}
	if !a.authorized(w, r) {
		return false
	}
	if r.ContentLength != 0 {
		refuse(w, http.StatusBadRequest, errors.New("the request must not have a body"))
		return false
	}
	return true
}

// execute calls f to make a change, and sends the result or the error that f returns.
func (a *Admin) execute(w http.ResponseWriter, r *http.Request, f func(ctx context.Context) (result any, err error)) {
	ctx, done := a.reportProgress(w, r)
	result, err := f(ctx)
	late := ctx.Err() != nil
	done()
	// The HTTP server's own write deadline is too short for a change.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout))
	asked := a.opt.Log.With("request", r.URL.Path, "query", r.URL.RawQuery, "from", r.RemoteAddr)
	var p *api.Problem
	switch {
	case err == nil:
		asked.Info("request of an operator executed")
		reply(w, http.StatusOK, result)
	case errors.As(err, &p):
		asked.Warn("request of an operator refused", "cause", err)
		reply(w, statusOf(p), api.Failure{Error: p.Error(), Costs: api.ToldCosts(ctx)})
	case late:
		asked.Warn("request of an operator is not finished yet", "cause", err)
		refuse(w, http.StatusGatewayTimeout, errors.New("not finished yet, but Ringmain continues: watch the servers with ringmain top"))
	default:
		asked.Warn("request of an operator failed", "cause", err)
		refuse(w, http.StatusInternalServerError, err)
	}
}

// onlyParameter reports whether the query sets one of the allowed parameters to true. If a parameter is unknown, or is
// neither true nor false, onlyParameter returns an error. So a request with a misspelt parameter is not executed.
func onlyParameter(query string, allowed []string) (set bool, err error) {
	values, err := url.ParseQuery(query)
	if err != nil {
		return false, err
	}
	for name, given := range values {
		isBool := len(given) == 1 && (given[0] == "true" || given[0] == "false")
		if !slices.Contains(allowed, name) || !isBool {
			return false, errors.New("a parameter is unknown, is given twice, or is not true or false")
		}
		set = given[0] == "true"
	}
	return set, nil
}

// authorized reports whether the request r has the correct token or, if none is configured, comes from an admitted caller on the
// socket. If not, authorized sends an error.
func (a *Admin) authorized(w http.ResponseWriter, r *http.Request) bool {
	status, err := a.authorize(r)
	if status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", "Bearer")
	}
	if err != nil {
		refuse(w, status, err)
	}
	return err == nil
}

// authorize returns the error that authorized would send, with its status, or nil.
func (a *Admin) authorize(r *http.Request) (status int, _ error) {
	wanted := a.token.Load()
	if wanted == nil {
		c, onSocket := r.Context().Value(callerKey{}).(caller)
		if !onSocket {
			c.refusal = errors.New("over HTTP, a token is required, but none is configured: set admin.token_file or admin.token_env, then run ringmain reload. If Ringmain runs without a file, ringmain config prints one")
		}
		return http.StatusForbidden, c.refusal
	}
	given := r.Header.Values("Authorization")
	if len(given) == 1 {
		scheme, token, _ := strings.Cut(given[0], " ")
		if strings.EqualFold(scheme, "Bearer") && wanted.matches(token) {
			return http.StatusOK, nil
		}
	}
	return http.StatusUnauthorized, errors.New("a token is required, as Authorization: Bearer TOKEN: see admin.token_file and admin.token_env")
}

// statusOf returns the HTTP status for p.
func statusOf(p *api.Problem) int {
	if p.Missing {
		return http.StatusNotFound
	}
	return http.StatusConflict
}

func refuse(w http.ResponseWriter, status int, err error) {
	reply(w, status, api.Failure{Error: err.Error()})
}

// reply sends v as one line of JSON. If v cannot be sent, reply ignores the error.
func reply(w http.ResponseWriter, status int, v any) {
	text, err := json.Marshal(v)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(append(text, '\n'))
}
