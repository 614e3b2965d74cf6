package admin

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"

	"ringmain/internal/state"
)

// setFormat handles /api/pools/POOL/format?to=FORMAT, which can also have force=true.
func (a *Admin) setFormat(w http.ResponseWriter, r *http.Request, pool string) {
	if !a.mayChange(w, r) {
		return
	}
	to, force, err := valueAndSwitch(r.URL.RawQuery, "to", "force")
	format, _ := strconv.Atoi(to) // 0 is refused
	if err == nil && !slices.Contains(state.Choices, format) {
		err = errors.New("the parameter to must be 2, 3, 5 or 6")
	}
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	a.execute(w, r, func(ctx context.Context) (any, error) {
		return map[string]any{"done": true}, a.opt.Operator.SetFormat(ctx, pool, format, force)
	})
}
