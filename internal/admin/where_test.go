package admin

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"ringmain/internal/api"
)

// privateActivity is the activity of clients that need a login.
type privateActivity struct{ api.Activity }

func (privateActivity) Public() bool { return false }

func TestWhereNeedsOneKeyAndTheTokenOfTheActivity(t *testing.T) {
	a, _ := newOperatedAdmin(&fakeOperator{}, rightToken)
	a.opt.Activity = privateActivity{}
	a.opt.Locate = func(_ context.Context, key []byte) ([]api.KeyPlace, error) {
		return []api.KeyPlace{{Pool: "main", Node: "a", Hashed: string(key)}}, nil
	}
	for _, c := range []struct {
		query, token string
		status       int
		body         string
	}{
		{"key=k%FF%26", rightToken, http.StatusOK, `"hashed":"k\\xff\u0026","node":"a"`},
		{"key=", rightToken, http.StatusOK, `"key":""`},
		{"key=k", "wrong", http.StatusUnauthorized, "a token is required"},
		{"", rightToken, http.StatusBadRequest, "give one key"},
		{"key=a&key=b", rightToken, http.StatusBadRequest, "give one key"},
		{"key=a&pool=b", rightToken, http.StatusBadRequest, "give one key"},
	} {
		r, w := httptest.NewRequest(http.MethodGet, "http://localhost/api/where?"+c.query, nil), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+c.token)
		if a.all.ServeHTTP(w, r); w.Code != c.status || !strings.Contains(w.Body.String(), c.body) {
			t.Errorf("%q: %d %s", c.query, w.Code, w.Body)
		}
	}
}
