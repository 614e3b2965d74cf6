package admin

import (
	"errors"
	"net/http"
	"time"
)

// preview sends what a reload would change.
func (a *Admin) preview(w http.ResponseWriter, r *http.Request) {
	if a.opt.Configuration == nil {
		refuse(w, http.StatusNotFound, errors.New("not found"))
		return
	}
	if !allow(w, r, http.MethodGet, http.MethodPost) {
		return
	}
	// With many pools, the preview takes some seconds.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(changeTimeout))
	made, err := a.opt.Configuration.Preview()
	if err != nil {
		refuse(w, http.StatusConflict, err)
		return
	}
	reply(w, http.StatusOK, made)
}
