package admin

import (
	"context"
	"net/http"
)

// adoptCounters lets counters take over the numbers in their ordinary keys.
func (a *Admin) adoptCounters(w http.ResponseWriter, r *http.Request) {
	if a.opt.Counters == nil {
		notFound(w)
		return
	}
	a.withParameter(w, r, "force", func(force bool) {
		a.execute(w, r, func(ctx context.Context) (any, error) {
			defer a.lastStatus.expire()
			return a.opt.Counters.AdoptCounters(ctx, force)
		})
	})
}
