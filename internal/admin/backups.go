package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"ringmain/internal/state"
)

// recordBackup handles /api/pools/POOL/backups, which is for ringmain backup, restore and dismiss.
func (a *Admin) recordBackup(w http.ResponseWriter, r *http.Request, pool string) {
	if !a.mayChange(w, r) {
		return
	}
	event, err := readBackupEvent(r.URL.RawQuery)
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	a.execute(w, r, func(ctx context.Context) (any, error) {
		defer a.lastStatus.expire()
		return map[string]any{"done": true}, a.opt.Operator.RecordBackup(ctx, pool, event)
	})
}

// readBackupEvent parses a query whose parameters are named like the fields in JSON.
func readBackupEvent(query string) (event state.BackupEvent, _ error) {
	values, err := url.ParseQuery(query)
	if err != nil {
		return event, errors.New("the query is invalid")
	}
	for name, list := range values {
		switch name {
		case "action":
			event.Action = state.BackupAction(list[0])
		case "files":
			event.Files = list[0]
		case "lacks_quorum":
			event.LacksQuorum = list[0]
		case "saved":
			event.Saved, err = strconv.ParseInt(list[0], 10, 64)
		case "keys":
			event.Keys, err = strconv.ParseInt(list[0], 10, 64)
		case "fell_from":
			event.FellFrom, err = strconv.ParseInt(list[0], 10, 64)
		case "warn_after":
			event.WarnAfter = new(int64)
			*event.WarnAfter, err = strconv.ParseInt(list[0], 10, 64)
		default:
			return event, errors.New("the only parameters are action, files, saved, keys, fell_from, lacks_quorum and warn_after")
		}
		if len(list) > 1 {
			return event, fmt.Errorf("%s is given more than once", name)
		}
		if err != nil {
			return event, fmt.Errorf("%s must be a whole number", name)
		}
	}
	return event, event.Check()
}
