package quorumkeys

import (
	"ringmain/internal/command"
	"ringmain/internal/consensus/misfit"
	"ringmain/proxy/session"
)

// Refusal is why a command on quorum keys is not executed. The zero value is none.
type Refusal struct {
	// Text is the error for the client.
	Text string
	// Cause is misfit.None if the operator need not be told.
	Cause misfit.Cause
	// Pattern and Key may be nil. Key is only valid during the current command.
	Pattern *session.QuorumKeys
	Key     []byte
}

// Refuse answers the current command with the error, and tells the operator.
func (c Client) Refuse(cmd *command.Command, r Refusal) {
	report(c.s, r, misfit.Example{Command: cmd.Name, Database: c.s.Client().Database})
	c.s.Unsupported(r.Text)
}

// report counts a refusal for the status, and logs it if that is due.
func report(s *session.Session, r Refusal, example misfit.Example) {
	if r.Cause == misfit.None {
		return
	}
	source := misfit.Refusal{Cause: r.Cause}
	if r.Pattern != nil {
		source.Pattern = r.Pattern.Name
	}
	if r.Cause == misfit.Expiry {
		example.Owner = misfit.RateLimits(r.Key, r.Pattern.Matches)
	}
	s.ReportRefusal(source, example, r.Key, r.Text)
}

// Unsupported refuses a command on a quorum key. detail is text that follows the key, or "".
func (c Client) Unsupported(cause misfit.Cause, quorumKeys *session.QuorumKeys, cmd *command.Command, key []byte, detail, reason string) Refusal {
	if cause == misfit.Transaction {
		reason += OrInPool(quorumKeys)
	}
	text := "ERR command '" + cmd.Name + "' is not supported on the " + quorumKeys.Kind + " " + c.quotedKey(key) + " (" + quorumKeys.Name + ")" + detail + ": " + reason
	return Refusal{text, cause, quorumKeys, key}
}

// OrInPool returns the end of an error about a transaction. One on a counter often belongs to a rate limiter.
func OrInPool(quorumKeys *session.QuorumKeys) string {
	if quorumKeys.Kind != session.KindCounter {
		return ""
	}
	return "; " + keepInPool("")
}

// keepInPool returns the cure for a rate limit. glob is a result of misfit.RateLimits.
func keepInPool(glob string) string {
	const cost = " (only for rate limits, because these keys then start over)"
	if glob == "" {
		return "keep rate limits in a pool: give them a pattern of their own with mode: owner, first in `counters`" + cost
	}
	return `keep rate limits in a pool: put {keys: "` + glob + `", mode: owner} first in ` + "`counters`" + cost
}

// limitsRate reports whether a command treats a counter as a rate limit. The engine refuses the TTL of a SET.
func limitsRate(quorumKeys *session.QuorumKeys, cmd *command.Command) bool {
	switch cmd.Name {
	case "expire", "pexpire", "expireat", "pexpireat", "setex", "psetex", "getex", "eval", "evalsha", "fcall":
		return quorumKeys.Kind == session.KindCounter
	}
	return false
}

// OrdinaryKey refuses a command such as RINGMAIN.LOCK on an ordinary key.
func (c Client) OrdinaryKey(cmd *command.Command, args [][]byte) Refusal {
	key := cmd.FirstKey(args)
	return Refusal{Cause: misfit.NoPattern, Key: key,
		Text: "ERR command '" + cmd.Name + "' is not supported on " + c.quotedKey(key) + ": it matches no pattern of `locks` that is kept by a quorum"}
}
