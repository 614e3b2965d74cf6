package health

import (
	"context"
	"errors"
	"net"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"ringmain/internal/servererr"
	"ringmain/internal/serverinfo"
	"ringmain/resp"

	"github.com/redis/go-redis/v9"
)

const (
	isSilent        = "does not answer"
	isLoading       = "is loading its data"
	isOrphan        = "is a replica that has lost its primary"
	isBusy          = "is busy with a script"
	pausesWrites    = "pauses writes (CLIENT PAUSE, or a FAILOVER or SHUTDOWN that waits for a replica)"
	isFullReason    = "accepts no more connections (maxclients)"
	isSentinel      = "is a sentinel, which stores no keys: to ask it for the primary, use discovery: sentinel"
	asksForPassword = "refuses the proxy's login (it asks for a password)"
	rejectsPassword = "refuses the proxy's login (wrong user or password)"
	isReplica       = "is a replica, where a primary is expected"
	isRefusing      = "refuses connections"
	hidesRole       = "does not tell whether it is a replica"
	isPrimary       = "is a primary, where a replica is expected"
	isCopying       = "is still copying its primary's data"
	hasLostPrimary  = "has lost its primary"

	// These are followed by an error and a closing parenthesis.
	answersWithError = "answers with an error ("
	isUnreachable    = "cannot be reached ("
)

// codes has the results of CodeOf.
var codes = map[string]string{
	isSilent: "no_answer", isLoading: "loading", isOrphan: "orphaned_replica", isBusy: "busy_with_script",
	isFullReason: "too_many_clients", isSentinel: "is_sentinel", asksForPassword: "needs_password", rejectsPassword: "wrong_password",
	isReplica: "is_replica", isRefusing: "refuses_connections", hidesRole: "role_unknown", isPrimary: "is_primary",
	isCopying: "still_copying", hasLostPrimary: "lost_its_primary",
}

// CodeOf returns a name for the Reason of a Prober's Outcome that stays the same in all releases, such as "no_answer", and the error
// that the reason quotes. code is "" for any other text.
func CodeOf(reason string) (code, cause string) {
	if cause, found := strings.CutPrefix(reason, answersWithError); found {
		return "answers_with_error", strings.TrimSuffix(cause, ")")
	}
	if cause, found := strings.CutPrefix(reason, isUnreachable); found {
		return "unreachable", strings.TrimSuffix(cause, ")")
	}
	return codes[reason], ""
}

// replies has the outcomes of probes that get an error reply.
var replies = map[servererr.Kind]Outcome{
	servererr.Loading:        {Failed, isLoading},
	servererr.PrimaryDown:    {Failed, isOrphan},
	servererr.Busy:           {Busy, isBusy},
	servererr.NeedsPassword:  {Failed, asksForPassword},
	servererr.WrongPassword:  {Failed, rejectsPassword},
	servererr.TooManyClients: {Failed, isFullReason},
	servererr.NoPermission:   {Kind: OK}, // the server works, but Ringmain's account has no permission for the command
}

// rejectsLogin reports whether a probe has failed because the server rejects Ringmain's login.
// reason is the field Reason of the probe's outcome.
func rejectsLogin(reason string) bool { return reason == asksForPassword || reason == rejectsPassword }

// Responds reports whether a server that is down for the given reason still replies to commands. If
// it does, clients should get the server's own errors, because these are more precise than an error
// from Ringmain.
func Responds(reason string) bool {
	return slices.Contains([]string{isLoading, isOrphan, isBusy, isFullReason}, reason)
}

// Loading reports whether a server that is down for the given reason is loading its data.
func Loading(reason string) bool { return reason == isLoading }

// Silent reports whether a server that is down for the given reason may only be executing a slow command.
func Silent(reason string) bool { return reason == isSilent }

// isFull reports whether the server refuses the connection because it already has too many clients
// (maxclients).
func isFull(err error) bool {
	return err != nil && servererr.KindOf(err.Error()) == servererr.TooManyClients
}

// ReasonOf returns the Reason of a probe that fails with an error of a client from NewClient, or "" if that error fails no probe.
func ReasonOf(err error) string { return judgeError(err).Reason }

// judgeError returns the outcome of a probe that has failed with the error err.
func judgeError(err error) Outcome {
	if isReply(err) {
		if o, known := replies[servererr.KindOf(err.Error())]; known {
			return o
		}
		if servererr.HasNoUsers(err) {
			return Outcome{Failed, answersWithError + clip(err.Error()) + "; Redis before 6.0 has no users, so leave the user name out)"}
		}
		return Outcome{Failed, answersWithError + clip(err.Error()) + ")"}
	}
	switch {
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.ENOENT):
		return Outcome{Failed, isRefusing}
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, redis.ErrPoolTimeout), isTimeout(err):
		return Outcome{Failed, isSilent}
	}
	return Outcome{Failed, isUnreachable + clip(err.Error()) + ")"}
}

// isTimeout reports whether err is a timeout of the connection.
func isTimeout(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout()
}

// roleOf returns two facts from the reply to ROLE: the role of the server, and for a replica, the
// state of the link to its primary. A result is "" if the reply does not contain it.
func roleOf(reply *redis.Cmd) (role, link string) {
	parts, err := reply.Slice()
	if err != nil || len(parts) == 0 {
		return "", ""
	}
	role, _ = parts[0].(string)
	if role == "slave" && len(parts) >= 4 {
		link, _ = parts[3].(string)
	}
	return role, link
}

// roleIn is roleOf for the reply to INFO replication.
func roleIn(info string) (role, link string) {
	for name, value := range serverinfo.Info(info).Fields() {
		switch {
		case name == "role":
			role = strings.Replace(value, "replica", "slave", 1)
		case name == "master_link_status" && value == "up":
			link = "connected"
		case name == "master_link_status":
			link = "connect"
		case name == "master_sync_in_progress" && value == "1":
			link = "sync"
		}
	}
	return role, link
}

// isUnsupported reports whether a server has replied that it lacks or forbids a command.
func isUnsupported(err error) bool { return isReply(err) && resp.IsUnsupported(err.Error()) }

// refusesPing reports whether the error of a PING is only about this command. Any other error may be about the server.
func refusesPing(err error) bool {
	if !isUnsupported(err) {
		return false
	}
	text := strings.ToLower(err.Error())
	return servererr.KindOf(strings.ToUpper(text)) == servererr.NoPermission ||
		strings.Contains(text, "ping") || refusing.MatchString(text) && !strings.Contains(text, "auth")
}

var refusing = regexp.MustCompile(`command|disabled|forbidden|not (allowed|permitted)|support`)

// judgeReplica decides whether Ringmain can use a server as a replica. role and link are the
// results of roleOf. If the role is unknown, the server cannot be used, because its data may be
// old.
func judgeReplica(role, link string) Outcome {
	switch {
	case role == "":
		return Outcome{Failed, hidesRole}
	case role != "slave" || link == "":
		return Outcome{Failed, isPrimary}
	case link == "connected":
		return Outcome{Kind: OK}
	case link == "sync":
		return Outcome{Failed, isCopying}
	}
	return Outcome{Failed, hasLostPrimary}
}

// maxShown is the maximum length of a server's error text within a Reason, in bytes.
const maxShown = 200

// clip shortens a text to maxShown bytes.
func clip(s string) string {
	if len(s) > maxShown {
		return s[:maxShown] + "…"
	}
	return s
}
