package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/admin/api"
	"ringmain/internal/pools/move"
)

func (operator *fakeOperator) Rehome(ctx context.Context, pool string, from []string, preview bool) (*move.Strays, error) {
	return &move.Strays{}, operator.record(ctx, "rehome", pool, fmt.Sprint(from, preview))
}

func TestQueryOfRehomeIsChecked(t *testing.T) {
	from, preview, err := readRehome("from=127.0.0.1:1&preview=true&from=unix:/run/redis.sock")
	if err != nil || !preview || !slices.Equal(from, []string{"127.0.0.1:1", "unix:/run/redis.sock"}) {
		t.Errorf("got %q, %v, %v", from, preview, err)
	}
	tooMany := strings.Repeat("from=127.0.0.1:1&", api.MaxSources+1)
	for _, query := range []string{"prevew=true", "preview=1", "preview=true&preview=false", "from=", "from=%", tooMany} {
		if _, _, err := readRehome(query); err == nil {
			t.Errorf("%.40q is accepted", query)
		}
	}
}
