package voting

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ringmain/internal/consensus/terms"
)

// A change can give the quorum keys that proxies with the old file take for ordinary ones. These proxies refuse them once they have read
// the new terms (Claim). Until they have had the time for that, a server does not vote on such keys.

const (
	// formerKey exists for ReadingTime after a change that may have added keys. It has the terms from before each such change, each
	// followed by an empty line.
	formerKey = "__ringmain:former"
	// ReadingTime is two intervals between examinations. The second one allows for slow replies, and for commands on their way to a pool.
	ReadingTime = 2 * examineEvery * beat
	// maxFormer limits the terms that are read from formerKey. With more, all keys count as new.
	maxFormer = 16
)

// newKeys are those that a server has got lately. The zero value has none.
type newKeys struct {
	// former has the terms from before the changes, and wasOurs their results of Keeps.
	former  []terms.Terms
	wasOurs []func(key []byte) bool
	until   time.Duration // monotonic
}

// noteFormer takes terms that the server has had until lately. left is what remains of the ReadingTime.
func (s *server) noteFormer(former []terms.Terms, left time.Duration) {
	own, ok := terms.Parse(s.q.Terms, s.q.Hash)
	if !ok || left <= 0 || !slices.ContainsFunc(former, own.MayAddTo) {
		return
	}
	left = min(left, ReadingTime)
	s.newKeys = newKeys{former: former, until: s.now() + left}
	for _, t := range former {
		s.newKeys.wasOurs = append(s.newKeys.wasOurs, t.Keeps())
	}
	if s.q.KeysAreNew != nil {
		s.q.KeysAreNew(left)
	}
}

// parseFormer reads the value of formerKey. Terms that are not known keep no keys.
func parseFormer(value string) (former []terms.Terms) {
	for text := range strings.SplitSeq(strings.TrimSuffix(value, "\n\n"), "\n\n") {
		if len(former) == maxFormer {
			return []terms.Terms{{}}
		}
		if t, ok := terms.Parse(text+"\n", terms.Hash(text+"\n")); ok {
			former = append(former, t)
		} else {
			former = append(former, terms.Terms{})
		}
	}
	return former
}

// hasNewKeys reports whether the server still leaves other proxies the time to read.
func (s *server) hasNewKeys() bool {
	if s.newKeys.wasOurs != nil && s.now() >= s.newKeys.until {
		s.newKeys = newKeys{}
	}
	return s.newKeys.wasOurs != nil
}

// followFormer is for a change that a guard has found, which does not tell its age.
func (s *server) followFormer(before terms.Terms) {
	s.hasNewKeys() // forgets those of an earlier change
	s.noteFormer(append(s.newKeys.former, before), ReadingTime)
}

func (n *newKeys) has(key []byte) bool {
	return slices.ContainsFunc(n.wasOurs, func(keeps func([]byte) bool) bool { return !keeps(key) })
}

// newKeyRefusal returns the error reply for a key that most servers have got lately.
func (q *Set) newKeyRefusal() string {
	var left time.Duration
	for _, s := range q.servers {
		left = max(left, s.newKeys.until-s.now())
	}
	return fmt.Sprintf("LOCKSET this key is new on quorum %q, and other proxies may not have read that yet: try again in %d s",
		q.Name, (left+time.Second-1)/time.Second)
}

// Claim has the keys that the servers of a quorum keep, although this proxy's settings do not put them there. It is immutable.
type Claim struct {
	Own terms.Terms
	// Theirs has the terms of the servers, each once. It is empty if there are no such keys.
	Theirs []terms.Terms
	// IsDoubtful is set if only a minority is known to have these terms, and another server has this proxy's: a change has missed a server.
	IsDoubtful bool
}

// reviewClaim calls Settings.Claims if the claim has changed. A minority's terms count unless a majority is known to have this proxy's
// settings, because the servers that are out of reach may have been changed, too. That also holds for terms that were outvoted before: one
// more server makes them a majority.
func (q *Set) reviewClaim() {
	var hashes string
	var theirs []terms.Terms
	for _, s := range q.servers {
		if s.differs != nil && s.isInQuorum() && !strings.Contains(hashes, s.settings) {
			hashes, theirs = hashes+" "+s.settings, append(theirs, s.terms)
		}
	}
	hasOwn := func(s *server) bool { return s.differs == nil && s.lastError == "" && s.whyBarred(Register) == "" }
	if hashes != "" && q.count(hasOwn) >= q.majority() {
		hashes, theirs = "", nil
	}
	others := q.count(func(s *server) bool { return s.differs != nil && s.isInQuorum() })
	isDoubtful := hashes != "" && others < q.majority() && others < q.count((*server).isInQuorum)
	if isDoubtful {
		hashes += "?"
	}
	if hashes == q.claimed || q.Claims == nil {
		return
	}
	q.claimed = hashes
	own, _ := terms.Parse(q.Terms, q.Hash) // valid, or no server would differ
	q.Claims(Claim{own, slices.DeleteFunc(theirs, func(t terms.Terms) bool { return !t.MayAddTo(own) }), isDoubtful})
}

// HasReadTerms reports whether a majority of the servers has been examined, or cannot be. alive is the number of servers that are known
// to answer. Their failures do not count, because the first request to a slow server times out while it connects.
func (q *Set) HasReadTerms(alive int) bool {
	examined := q.count(func(s *server) bool { return s.examined })
	failed := q.count(func(s *server) bool { return !s.examined && s.lastError != "" })
	return q.set != "" && examined >= q.majority() || examined+failed == q.Len() && examined >= min(alive, q.majority())
}
