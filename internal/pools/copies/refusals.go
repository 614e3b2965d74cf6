package copies

import (
	"errors"
	"net"

	"ringmain/internal/api"
)

// UnlessCurrent precedes the advice to delete data whose age only the operator can know.
const UnlessCurrent = "If the values are current (see ringmain reload --help), keep them with ringmain reload --force. Otherwise, "

// refusal is an error whose next step a caller with more knowledge can replace.
type refusal struct{ cause, step string }

// Error implements error.
func (r *refusal) Error() string { return r.cause + ". " + r.step }

// searchFailed returns the refusal of ringmain clean for an error of a search.
func searchFailed(err error) error {
	if _, silent := errors.AsType[net.Error](err); silent {
		return api.Refused("%v: try again when this server answers", err)
	}
	return api.Refused("%v", err)
}
