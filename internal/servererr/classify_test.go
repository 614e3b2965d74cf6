package servererr

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

var examples = map[string]Kind{
	"NOAUTH Authentication required.":                       NeedsPassword,
	"WRONGPASS invalid username-password pair":              WrongPassword,
	"NOPERM this user has no permissions":                   NoPermission,
	"DENIED Redis is running in protected mode":             ProtectedMode,
	"LOADING Redis is loading the dataset in memory":        Loading,
	"BUSY Redis is busy running a script.":                  Busy,
	"MASTERDOWN Link with MASTER is down":                   PrimaryDown,
	"READONLY You can't write against a read only replica.": ReadOnly,
	"OOM command not allowed":                               OutOfMemory,
	"MISCONF Errors writing to the AOF file":                CannotSave,
	"NOREPLICAS Not enough good replicas to write.":         NoReplicas,
	"MOVED 1 h:1":                                       Moved,
	"ASK 1 h:1":                                         Ask,
	"TRYAGAIN Multiple keys request":                    TryAgain,
	"CLUSTERDOWN The cluster is down":                   ClusterDown,
	"CROSSSLOT Keys in request":                         CrossSlot,
	"NOSCRIPT No matching script.":                      NoScript,
	"NOTBUSY No scripts in execution right now.":        NotBusy,
	"UNKILLABLE Sorry":                                  Unkillable,
	"EXECABORT Transaction discarded because of: OOM x": ExecAborted,
	"WRONGTYPE Operation against a key":                 WrongType,
	"NOGROUP No such key":                               NoGroup,
	"BUSYKEY Target key name already exists.":           KeyExists,
	"UNBLOCKED client unblocked via CLIENT UNBLOCK":     UnblockedByClient,
	"UNBLOCKED force unblock from blocking operation":   UnblockedByDemotion,
	"UNBLOCKED the stream key no longer exists":         UnblockedOtherwise,
	"ERR syntax error":                                  Generic,
	"ERR invalid password":                              InvalidPassword,
	"ERR max number of clients reached":                 TooManyClients,
	"ERR max number of clients + cluster connections":   TooManyClients,
	"ERR unknown command 'LOADING '":                    UnknownCommand,
	"ERR unknown subcommand 'x'":                        UnknownArgument,
	"ERR Protocol error: invalid bulk length":           ProtocolError,
	"BUSYGROUP Consumer Group name already exists":      Other,
	"CLUSTERDOWNS x":                                    Other,
	"busy x":                                            Other,
	"ERR":                                               Other,
	"":                                                  Other,
}

func TestErrorsAreClassifiedWithoutAllocation(t *testing.T) {
	for text, want := range examples {
		reply := []byte("-" + text + "\r\n")
		var got [3]Kind
		allocations := testing.AllocsPerRun(10, func() { got = [3]Kind{KindOf(text), KindOf(reply[1 : len(reply)-2]), OfReply(reply)} })
		if got != [3]Kind{want, want, want} || allocations > 0 {
			t.Errorf("%q: kinds %v with %v allocations, want %d", text, got, allocations, want)
		}
	}
}

func TestOnlyAnErrorWithAWholeCodeHasAKind(t *testing.T) {
	for _, reply := range []string{"", "-", "-BUSY", "+BUSY x\r\n", "$7\r\n-BUSY x\r\n"} {
		if kind := OfReply([]byte(reply)); kind != Other {
			t.Errorf("%q has kind %d", reply, kind)
		}
	}
}

type libraryError string

func (e libraryError) Error() string { return string(e) }
func (libraryError) RedisError()     {}

func TestLoginErrorsAreFoundInWrappedErrors(t *testing.T) {
	type verdict struct{ quotesNoAuth, loginFails, hasNoPassword bool }
	judge := func(err error) verdict {
		return verdict{Quotes(err, NeedsPassword), IsLoginFailure(err), HasNoPassword(err)}
	}
	for text, want := range map[libraryError]verdict{
		"NOAUTH Authentication required.":                            {quotesNoAuth: true, loginFails: true},
		"WRONGPASS invalid username-password pair":                   {loginFails: true},
		"ERR Protocol error: unauthenticated bulk length":            {loginFails: true},
		"ERR AUTH <password> called without any password configured": {hasNoPassword: true},
		"ERR Client sent AUTH, but no password is set":               {hasNoPassword: true},
		"NOPERM this user has no permissions":                        {},
	} {
		if got := judge(fmt.Errorf("h:1: %w", text)); got != want {
			t.Errorf("%q: %+v, want %+v", text, got, want)
		}
	}
	if got := judge(nil); got != (verdict{}) {
		t.Errorf("no error: %+v", got)
	}
}

func FuzzAllFormsOfAnErrorAgree(f *testing.F) {
	for text := range examples {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		kind := KindOf(text)
		if kind.IsGeneric() != strings.HasPrefix(text, "ERR ") {
			t.Errorf("%q: IsGeneric is %v", text, kind.IsGeneric())
		}
		if got := OfReply([]byte("-" + text + "\r\n")); got != kind && strings.Contains(text, " ") {
			t.Errorf("%q has kind %d, but %d as a reply", text, kind, got)
		}
		if kind != Other && !Quotes(errors.New("PING: "+text), kind) {
			t.Errorf("%q is not found in another error", text)
		}
	})
}
