package admin

import (
	"errors"
	"log/slog"
	"net/http"
	"testing"

	"ringmain/internal/api"
)

// changedFile is a Configuration that only has a Preview.
type changedFile struct {
	api.Configuration
	err error
}

func (c *changedFile) Preview() (any, error) { return map[string]int{"changes": 2}, c.err }

func TestPreviewOfAReloadNeedsNoToken(t *testing.T) {
	c := &changedFile{}
	a := New(Options{Operator: &fakeOperator{}, Configuration: c, Log: slog.New(slog.DiscardHandler)})
	if w := get(a, "/api/reload"); w.Code != http.StatusOK || w.Body.String() != `{"changes":2}`+"\n" {
		t.Errorf("%d: %s", w.Code, w.Body)
	}
	c.err = errors.New("loops: must be 0 to 64, is 65")
	if w := get(a, "/api/reload"); w.Code != http.StatusConflict || !isOneError(w.Body.String()) {
		t.Errorf("%d: %s", w.Code, w.Body)
	}
	w := request(a.all, http.MethodDelete, "localhost:9380", "/api/reload")
	if w.Code != http.StatusMethodNotAllowed || w.Header().Get("Allow") != "GET, POST" {
		t.Errorf("%d, allowed are %q", w.Code, w.Header().Get("Allow"))
	}
}
