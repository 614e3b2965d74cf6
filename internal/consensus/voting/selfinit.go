package voting

import (
	"strconv"
	"time"

	"ringmain/resp"
)

// initialise gives a server an identity, in a quorum that initialises itself. The server may have lost
// its locks only a moment ago. So initialise also stores a quarantine on the server, and all proxies
// respect it.
func (s *server) initialise() {
	q := s.q
	id := Identity{Set: q.Nodes, Index: s.index, Nodes: q.Nodes, Generation: q.Random()}
	epoch := s.epoch
	s.problem = noIdentity
	quarantine := firstQuarantine
	if s.past.identified {
		quarantine = "1"
	}
	q.send(s.index, func(reply []byte, failed string) {
		made, ok := resp.Integer(reply)
		switch {
		case epoch != s.epoch || q.ended:
			return
		case failed == "" && ok:
			if made == 1 {
				q.Log.Info("server of a quorum has got an identity", "quorum", q.Name, "server", s.name)
			}
			s.examine() // finds out which identity the server has now: another proxy may have been faster
		default:
			if text, isError := resp.ErrorText(reply); isError {
				failed = "refuses an identity: " + string(text)
			}
			s.lastError = failed
		}
	}, "EVAL", initialiseScript, "4", IdentityKey, SettingsKey, QuarantineKey, TermsKey,
		id.String(), q.Hash, strconv.FormatInt(int64(q.quarantineTime()/time.Millisecond), 10), quarantine, q.Terms)
}

// initialiseScript writes the identity, the settings, their terms and the quarantine, unless the server already has an
// identity.
const initialiseScript = `if redis.call('EXISTS', KEYS[1]) == 1 then return 0 end
redis.call('MSET', KEYS[1], ARGV[1], KEYS[2], ARGV[2], KEYS[4], ARGV[5])
if tonumber(ARGV[3]) > 0 then redis.call('SET', KEYS[3], ARGV[4], 'PX', ARGV[3]) end
return 1
`

// isOutvoted reports whether more servers differ from this proxy than agree with it. It then leaves empty servers to the other proxies,
// which would otherwise lose their votes.
func (q *Set) isOutvoted() bool {
	return q.count(func(s *server) bool { return s.currentProblem() == "" && s.isDifferent() }) > q.count((*server).agrees)
}
