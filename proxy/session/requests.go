package session

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/servererr"
	"ringmain/resp"
)

// Requests and replies that several features send. They must not be changed.
var (
	RequestMulti  = resp.AppendCommand(nil, "MULTI")
	RequestExec   = resp.AppendCommand(nil, "EXEC")
	RequestAsking = resp.AppendCommand(nil, "ASKING")
	ReplyOK       = []byte("+OK\r\n")
)

// If a reply of Ringmain contains a server's error, Ringmain cuts this error after MaxReason bytes.
const MaxReason = 512

// CopyArgs returns a copy of args. This is necessary because the arguments are slices of the client's input, and only
// valid until the next input arrives.
func CopyArgs(args [][]byte) [][]byte {
	kept := make([][]byte, len(args))
	for i, arg := range args {
		kept[i] = append([]byte{}, arg...)
	}
	return kept
}

// Ignore is a backend.Receiver that does nothing.
type Ignore struct{}

// Reply implements backend.Receiver.
func (Ignore) Reply(uint64, []byte, bool) {}

// Failed implements backend.Receiver.
func (Ignore) Failed(uint64, *backend.Failure) {}

// RefusesForGood reports whether the text of a server's error says that trying again will not help.
func RefusesForGood(text []byte) bool {
	return servererr.KindOf(text).IsAboutCommand()
}

// ErrMismatch is the error for a transaction whose reply cannot be understood.
const ErrMismatch = "UNCERTAIN the server's reply to EXEC does not match the transaction's commands"

// NotSupported returns the error for a command that Redis supports, but Ringmain does not.
func NotSupported(cmd *command.Command, reason string) string {
	return "ERR command '" + cmd.Name + "' is not supported: " + reason
}
