package servererr

import (
	"errors"
	"strings"
)

// ErrLoginRejected matches the error of a store, such as etcd, that rejects the user or the password.
var ErrLoginRejected = errors.New("rejects the user or the password")

// maxCode is the length of the longest error code, in bytes.
const maxCode = len("CLUSTERDOWN")

// KindOf classifies the text of an error, without the leading '-'. Its code ends at a space, or with the text.
func KindOf[T ~string | ~[]byte](text T) Kind {
	end := codeLength(text)
	return classify(text[:end], text[end:])
}

// OfReply classifies a reply in the Redis protocol, or its first piece. A space must follow the code, because a piece that ends in BUSY
// could go on as BUSYKEY.
func OfReply(reply []byte) Kind {
	if len(reply) == 0 || reply[0] != '-' { // inlined, so that other replies cost no call
		return Other
	}
	return ofErrorReply(reply)
}

func ofErrorReply(reply []byte) Kind {
	text := reply[1:]
	end := codeLength(text)
	if end == len(text) {
		return Other
	}
	return classify(text[:end], text[end:])
}

// codeLength returns the length of the first word, but at most maxCode+1.
func codeLength[T ~string | ~[]byte](text T) int {
	end := 0
	for end < len(text) && end <= maxCode && text[end] != ' ' {
		end++
	}
	return end
}

// classify takes an error code, and the words after it, which begin with a space.
func classify[T ~string | ~[]byte](code, words T) Kind {
	switch string(code) {
	case "NOAUTH":
		return NeedsPassword
	case "WRONGPASS":
		return WrongPassword
	case "NOPERM":
		return NoPermission
	case "DENIED":
		return ProtectedMode
	case "LOADING":
		return Loading
	case "BUSY":
		return Busy
	case "MASTERDOWN":
		return PrimaryDown
	case "READONLY":
		return ReadOnly
	case "OOM":
		return OutOfMemory
	case "MISCONF":
		return CannotSave
	case "NOREPLICAS":
		return NoReplicas
	case "MOVED":
		return Moved
	case "ASK":
		return Ask
	case "TRYAGAIN":
		return TryAgain
	case "CLUSTERDOWN":
		return ClusterDown
	case "CROSSSLOT":
		return CrossSlot
	case "NOSCRIPT":
		return NoScript
	case "NOTBUSY":
		return NotBusy
	case "UNKILLABLE":
		return Unkillable
	case "EXECABORT":
		return ExecAborted
	case "WRONGTYPE":
		return WrongType
	case "NOGROUP":
		return NoGroup
	case "BUSYKEY":
		return KeyExists
	case "UNBLOCKED":
		return byWords(words, unblockedPhrases, UnblockedOtherwise)
	case "ERR":
		if len(words) > 0 { // a bare ERR says nothing about the command: BGSAVE sends it when a fork fails
			return byWords(words, genericPhrases, Generic)
		}
	}
	return Other
}

// phrase tells kinds with the same code apart, by the beginning of the words after that code.
type phrase struct {
	begins string
	kind   Kind
}

var unblockedPhrases = []phrase{
	{" client unblocked via", UnblockedByClient},
	{" force unblock ", UnblockedByDemotion},
}

var genericPhrases = []phrase{
	{" invalid password", InvalidPassword},
	{" max number of clients", TooManyClients},
	{" unknown command", UnknownCommand},
	{" unknown ", UnknownArgument},
	{" Protocol error", ProtocolError},
}

// byWords returns the kind of the first phrase that matches.
func byWords[T ~string | ~[]byte](words T, phrases []phrase, otherwise Kind) Kind {
	for _, p := range phrases {
		if len(words) >= len(p.begins) && string(words[:len(p.begins)]) == p.begins {
			return p.kind
		}
	}
	return otherwise
}

// Quotes reports whether a server's error of one of the kinds is anywhere in the text of err, which may be nil. It is for errors that
// have passed through a client library or a handshake.
func Quotes(err error, kinds ...Kind) bool {
	if err == nil {
		return false
	}
	text := err.Error()
	for i := range len(text) {
		if KindOf(text[i:]).Is(kinds...) {
			return true
		}
	}
	return false
}

// QuotesWrongPassword reports whether err, which may be nil, quotes the rejection of a password. Compatible servers use the words of
// InvalidPassword with other codes.
func QuotesWrongPassword(err error) bool {
	return err != nil && (Quotes(err, WrongPassword) || strings.Contains(err.Error(), "invalid password"))
}

// HasNoPassword reports whether err, which may be nil, quotes the reply to AUTH of a server without a password.
func HasNoPassword(err error) bool {
	return err != nil && (strings.Contains(err.Error(), "without any password") || strings.Contains(err.Error(), "no password is set"))
}

// HasNoUsers reports whether err, which may be nil, quotes the reply to AUTH with a user name from before Redis 6.
func HasNoUsers(err error) bool {
	return err != nil && strings.Contains(err.Error(), "wrong number of arguments for 'auth'")
}

// LacksProtocol reports whether an error in reply to HELLO says that the server does not speak the protocol, as before Redis 6.
func LacksProtocol(text string) bool {
	return KindOf(text) == UnknownCommand || strings.HasPrefix(text, "NOPROTO ")
}

// clientReply is an error reply as go-redis returns it.
type clientReply interface {
	error
	RedisError()
}

// IsLoginFailure reports whether an error of go-redis, which may be nil, says that the connection is not logged in.
func IsLoginFailure(err error) bool {
	if err == nil {
		return false
	}
	if reply, ok := errors.AsType[clientReply](err); ok {
		err = reply
	}
	// Before the login, a long request gets "ERR Protocol error: unauthenticated bulk length".
	return KindOf(err.Error()).Is(NeedsPassword, WrongPassword) || strings.Contains(err.Error(), "unauthenticated")
}
