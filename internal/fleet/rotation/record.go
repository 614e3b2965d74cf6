package rotation

import (
	"encoding/json"
	"maps"
	"slices"
)

const (
	// The record grows with the square of the members. Further members and logins are not compared.
	maxMembers, maxLogins = 9, 32
	// maxName bounds the name of a login, and maxPairs record.Shared.
	maxName, maxPairs = 100, 64
)

// record is the text of the register.
type record struct {
	// Clock counts the writes.
	Clock   uint64           `json:"clock"`
	Members map[string]entry `json:"members"` // by incarnation
	// Shared has the logins for which two members have ever had a password in common, by pairName. It outlasts their processes.
	Shared map[string][]string `json:"shared"`
}

// entry is what one member says.
type entry struct {
	// Joined is the Clock at which the entry was added, and Changed that of its latest Offers.
	Joined  uint64           `json:"joined"`
	Changed uint64           `json:"changed"`
	Offers  map[string]offer `json:"offers"` // by login
	// Answers is by the offersID of other members.
	Answers map[string]answers `json:"answers"`
	// Missed has the logins for which it is known to have missed a step. Joined stops showing that when the others restart.
	Missed []string `json:"missed,omitempty"`
	// IsRejected is as in Own.
	IsRejected bool `json:"rejected,omitempty"`
}

// offer is a Login with blinded passwords.
type offer struct {
	Blinded passwordPair `json:"blinded"`
	Roams   bool         `json:"roams,omitempty"`
}

// passwordPair stands for a password and the previous one. Outside a rotation, they are equal.
type passwordPair [2]string

func (p passwordPair) has(text string) bool { return slices.Contains(p[:], text) }

func (p passwordPair) overlaps(other passwordPair) bool { return p.has(other[0]) || p.has(other[1]) }

// answers has the results of blinder.answer for a member's offers, by login.
type answers map[string]passwordPair

// offersID changes with the member's passwords, so that no outdated answer counts.
func (e entry) offersID() string {
	text, _ := json.Marshal(e.Offers) // cannot fail
	return digest(text)
}

func pairName(a, b string) string { return min(a, b) + " " + max(a, b) }

// decode returns the record without the members that are not live, or exceed a bound. An invalid text counts as empty.
func decode(text string, live map[string]string) *record {
	var stored record
	if json.Unmarshal([]byte(text), &stored) != nil {
		stored = record{}
	}
	r := &record{Clock: stored.Clock, Members: map[string]entry{}, Shared: map[string][]string{}}
	maps.Copy(r.Shared, stored.Shared)
	for _, id := range slices.Sorted(maps.Keys(stored.Members)) {
		e := stored.Members[id]
		maps.DeleteFunc(e.Offers, func(login string, _ offer) bool { return len(login) > maxName })
		if live[id] != "" && len(e.Offers) <= maxLogins && len(e.Missed) <= maxLogins && len(r.Members) < maxMembers {
			r.Members[id] = e
		}
	}
	return r
}

// comparison has the passwords of two members for a login, as texts that are equal if the passwords are.
type comparison struct {
	member, other, login string
	own, theirs          passwordPair
	roams                bool
	// wasAway is set if the member has joined after the other got its passwords.
	wasAway bool
}

// comparisons returns those that both members have answered, in both directions. isComplete is set if no answer is missing.
func (r *record) comparisons(live map[string]string) (list []comparison, isComplete bool) {
	isComplete = true
	for id, e := range r.Members {
		ownID := e.offersID()
		for otherID, other := range r.Members {
			if live[id] == live[otherID] { // which includes an earlier process
				continue
			}
			own, theirs := other.Answers[ownID], e.Answers[other.offersID()]
			isComplete = isComplete && own != nil
			for login, o := range e.Offers {
				if !own[login].has("") && !theirs[login].has("") {
					list = append(list, comparison{member: live[id], other: live[otherID], login: login, own: own[login], theirs: theirs[login],
						roams: o.Roams && other.Offers[login].Roams, wasAway: e.Joined > other.Changed || slices.Contains(e.Missed, login)})
				}
			}
		}
	}
	return list, isComplete
}

// noteMissed brings Missed of a member's entry up to date, and reports whether that has changed it. name is the member's.
func (r *record) noteMissed(incarnation, name string, list []comparison) (hasChanged bool) {
	e, isEntered := r.Members[incarnation]
	lacks := map[string]bool{} // by login, if that is compared now
	for _, c := range list {
		if c.member == name {
			lacks[c.login] = lacks[c.login] || c.wasAway && !c.own.has(c.theirs[0])
		}
	}
	before := e.Missed
	e.Missed = nil
	for _, login := range slices.Sorted(maps.Keys(e.Offers)) {
		if does, isCompared := lacks[login]; does || !isCompared && slices.Contains(before, login) {
			e.Missed = append(e.Missed, login)
		}
	}
	if isEntered {
		r.Members[incarnation] = e
	}
	return !slices.Equal(before, e.Missed)
}

// noteShared brings Shared up to date. At its bounds, it forgets what is not compared now.
func (r *record) noteShared(list []comparison) {
	current := map[string][]string{}
	for _, c := range list {
		pair := pairName(c.member, c.other)
		current[pair] = append(current[pair], c.login)
		if c.own.overlaps(c.theirs) && !slices.Contains(r.Shared[pair], c.login) {
			r.Shared[pair] = append(r.Shared[pair], c.login)
		}
	}
	for pair, logins := range r.Shared {
		if len(r.Shared) > maxPairs && current[pair] == nil {
			delete(r.Shared, pair)
		} else if len(logins) > maxLogins {
			r.Shared[pair] = slices.DeleteFunc(logins, func(login string) bool { return !slices.Contains(current[pair], login) })
		}
	}
}
