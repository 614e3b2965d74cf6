package state

import "errors"

// Refusal is the error for a request that the state of the servers does not allow. If Drain or
// Undrain returns it, Reason is a clause about the server, such as "is drained already".
type Refusal struct {
	Reason string
	// Done is set if there is nothing to do, because the servers are already used as requested.
	Done bool
	// Unanswered is the error of a call, if the reason is that a server has not answered it.
	Unanswered error
}

func (r Refusal) Error() string { return r.Reason }

func Refused(reason string) error { return Refusal{Reason: reason} }

// ErrStopping is the error for requests after Run has ended.
var ErrStopping = errors.New("this pool is just changing, or Ringmain is stopping: try again later")

// forcible marks an error, see Forcible.
type forcible struct{ error }

func (f forcible) Unwrap() error { return f.error }

// Forcible marks an error whose text offers ringmain reload --force.
func Forcible(err error) error { return forcible{err} }

// IsForcible reports whether an error or one of its causes is from Forcible.
func IsForcible(err error) bool { return errors.As(err, new(forcible)) }
