package cli

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"ringmain/internal/api"
)

// warnOfClocks names the wrong clocks of the pool's servers, and that of this machine, which decides what has expired in a file.
func (r *restore) warnOfClocks(ctx context.Context) {
	warnings := costPrinter{w: r.flags.stdout}
	for _, clock := range r.pool.WrongClocks {
		warnings.print(clock.Cost(r.pool.Name))
	}
	comparing := *r.operator
	comparing.noteClock = func(proxyAhead time.Duration) {
		if proxyAhead != 0 {
			text := fmt.Sprintf("The clock of this machine is %s the proxy's, %s. %s", api.AheadOrBehind(-proxyAhead), api.ClockHarm, api.ClockAdvice)
			warnings.print(api.Cost{Kind: api.CostClock, Text: text})
		}
	}
	_ = comparing.ask(ctx, http.MethodGet, "/api/pools", nil) // the next request meets the same error
}
