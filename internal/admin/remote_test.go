package admin

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestRemoteAPINeedsTheSettingAndTheTokenEvenToRead(t *testing.T) {
	for name, c := range map[string]struct {
		remote       bool
		token, given string
		want         int
	}{
		"on":                  {true, "secret", "Bearer secret", http.StatusOK},
		"off":                 {false, "secret", "Bearer secret", http.StatusNotFound},
		"no token is sent":    {true, "secret", "", http.StatusUnauthorized},
		"a wrong token":       {true, "secret", "Bearer guess", http.StatusUnauthorized},
		"no token is defined": {true, "", "Bearer ", http.StatusForbidden},
	} {
		operator := &fakeOperator{}
		a, _ := newOperatedAdmin(operator, c.token)
		a.SetRemote(c.remote)
		for path, method := range map[string]string{"/api/pools": http.MethodGet, "/api/pools/main/nodes/a/drain": http.MethodPost} {
			r, w := httptest.NewRequest(method, path, nil), httptest.NewRecorder()
			r.Header.Set("Authorization", c.given)
			if a.probes.ServeHTTP(w, r); w.Code != c.want {
				t.Errorf("%s: %s gets %d %s", name, path, w.Code, w.Body)
			}
		}
		if executed := len(operator.requests) > 0; executed != (c.want == http.StatusOK) {
			t.Errorf("%s: executed %q", name, operator.requests)
		}
		if w := request(a.probes, http.MethodGet, "pod", "/livez"); w.Code != http.StatusOK {
			t.Errorf("%s: the probe gets %d", name, w.Code)
		}
	}
}
