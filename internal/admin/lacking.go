package admin

import (
	"math"
	"net/http"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/consensus/voting"
)

// lackingLocks handles /api/lacking-locks. The reply names no keys, so it needs no token. But it makes the servers of quorums search
// their keys, so requests take turns.
func (a *Admin) lackingLocks(w http.ResponseWriter, r *http.Request) {
	if a.opt.LackingLocks == nil {
		notFound(w)
		return
	}
	if !allow(w, r, http.MethodGet, http.MethodHead) || !isOwnOrigin(w, r) {
		return
	}
	a.comparing.Lock()
	defer a.comparing.Unlock()
	now, list := time.Now(), api.LackingList{Quorums: []api.LackingLocks{}}
	for _, q := range a.quorums(now) {
		votingFor := time.Duration(math.MaxInt64)
		for _, s := range q.Servers {
			if votingFor = min(votingFor, now.Sub(s.Since)); s.State != voting.StateVotes {
				votingFor = 0
			}
		}
		list.Quorums = append(list.Quorums, a.opt.LackingLocks(r.Context(), q.Name, votingFor))
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout)) // the wait may have used it up
	reply(w, http.StatusOK, list)
}
