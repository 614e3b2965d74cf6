package misfit

import (
	"errors"
	"fmt"
	"strings"

	"github.com/tidwall/redcon"
)

// Error is an error reply to a command on quorum keys, with its cause. It names neither keys nor tokens, because status may quote it.
// It is immutable, so it can pass between event loops.
type Error struct {
	Cause Cause
	// Text begins with the error code.
	Text string
	// Advice is "", or a clause that follows Text for clients. Status has the cure of the Cause instead.
	Advice string
}

// Error returns the text for clients.
func (e *Error) Error() string {
	if e.Advice == "" {
		return e.Text
	}
	return e.Text + "; " + e.Advice
}

// Errorf returns a refusal with this cause. It adds the code ERR.
func (c Cause) Errorf(format string, args ...any) *Error {
	return &Error{Cause: c, Text: "ERR " + fmt.Sprintf(format, args...)}
}

// AsInRedis returns an error that Redis has, too, so that the operator need not be told. text begins with its code.
func AsInRedis(text string) *Error { return &Error{Text: text} }

// Undeclared returns the Cause of an error for which none is declared. With the code ERR, it is Other, so that a new refusal cannot go
// unnoticed. Other codes, such as NOQUORUM, have findings of their own.
func Undeclared(text string) Cause {
	if strings.HasPrefix(text, "ERR ") {
		return Other
	}
	return None
}

// Failure returns an error with an Undeclared cause. text begins with its code.
func Failure(text string) *Error { return &Error{Cause: Undeclared(text), Text: text} }

// From returns the Error that err wraps, or else a Failure with its text. err must not be nil.
func From(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	return Failure(err.Error())
}

// ReplyFunc gets the complete encoded reply to a command on quorum keys, and owns its bytes. err is the error in it, or nil if the command
// has succeeded. A script that returns an error of its own has succeeded.
type ReplyFunc func(reply []byte, err *Error)

// Fail replies with an error.
func (done ReplyFunc) Fail(err *Error) { done(redcon.AppendError(nil, err.Error()), err) }
