package admin

import (
	"errors"
	"net/http"
	"time"

	"ringmain/internal/api"
)

// preview sends what a reload would change.
func (a *Admin) preview(w http.ResponseWriter, r *http.Request) {
	if a.opt.Configuration == nil {
		refuse(w, http.StatusNotFound, errors.New(api.UnknownRequest))
		return
	}
	if !allow(w, r, http.MethodGet, http.MethodPost) {
		return
	}
	// A preview takes CPU time and asks the servers, so a foreign page must not even start one. The check passes every GET.
	asChange := *r
	asChange.Method = http.MethodPost
	if http.NewCrossOriginProtection().Check(&asChange) != nil {
		refuse(w, http.StatusForbidden, errors.New("a web page of another origin cannot ask for a preview"))
		return
	}
	// With many pools, the preview takes some seconds.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(changeTimeout))
	made, err := a.opt.Configuration.Preview()
	if err != nil {
		refuse(w, http.StatusConflict, err)
		return
	}
	if p, ok := made.(interface{ HidePrefixes() }); ok && !a.activityIsPublic() {
		if _, err := a.authorize(r); err != nil {
			p.HidePrefixes()
		}
	}
	reply(w, http.StatusOK, made)
}
