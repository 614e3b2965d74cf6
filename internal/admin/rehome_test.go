package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/move"
)

func (operator *fakeOperator) Rehome(ctx context.Context, pool string, request api.Rehome) (*move.Strays, error) {
	return &move.Strays{}, operator.record(ctx, "rehome", pool, fmt.Sprint(request.From, request.Preview))
}

func TestQueryOfRehomeIsChecked(t *testing.T) {
	r, err := readRehome("from=127.0.0.1:1&preview=true&script_keys=true&from=unix:/run/redis.sock")
	if err != nil || !r.Preview || !r.ScriptKeys || !slices.Equal(r.From, []string{"127.0.0.1:1", "unix:/run/redis.sock"}) {
		t.Errorf("got %+v, %v", r, err)
	}
	tooMany := strings.Repeat("from=127.0.0.1:1&", api.MaxSources+1)
	for _, query := range []string{"prevew=true", "preview=1", "script_keys=1", "preview=true&preview=false", "from=", "from=%", tooMany} {
		if _, err := readRehome(query); err == nil {
			t.Errorf("%.40q is accepted", query)
		}
	}
}
