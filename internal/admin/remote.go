package admin

import (
	"net/http"
	"strings"
)

// SetRemote says whether ServeProbes also offers the API for operators.
func (a *Admin) SetRemote(on bool) { a.remote.Store(on) }

// withRemoteAPI adds the API to the probes, while SetRemote has turned it on. Other machines can connect here, so even reading needs
// the token. That also keeps web pages out, whatever their host name.
func (a *Admin) withRemoteAPI(probes http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !a.remote.Load() || a.opt.Operator == nil || !strings.HasPrefix(r.URL.EscapedPath(), apiPrefix):
			probes.ServeHTTP(w, r)
		case a.authorized(w, r):
			a.api(w, r)
		}
	})
}
