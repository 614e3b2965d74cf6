package voting

import (
	"errors"
	"fmt"
	"regexp"
)

// restoreKey has the Source of the Restoration that has begun on a server. It stays when that is complete.
const restoreKey = "__ringmain:restore"

// originOfName matches the part of a random name that a restored quorum inherits. It tells a fleet that the earlier quorum is gone for good.
var originOfName = regexp.MustCompile(`^[0-9a-f]{1,32}`)

// Restoration is an Initialisation that fills the servers between its two steps. No proxy uses a server without an
// identity, and no server gets one before all have all the data. So a quorum never serves a part of it.
//
// Call Check. If it returns NotRestored, go on with Begin, Write and Finish, and after PartlyIdentified only with Finish. The order of the
// servers is always that of the configuration.
type Restoration struct {
	Initialisation
	// Source identifies the data. An attempt only completes the work of another one with the same Source.
	Source string
	// Replaces is the random name of the quorum whose place this one takes, or "".
	Replaces string
	// Prefix begins the keys that one Source may have, and another one may lack.
	Prefix string

	set     string // the quorum's random name
	pending []int  // the servers that wait for their identities
}

// RestoreStage is how far earlier attempts have come.
type RestoreStage int

const (
	// NotRestored means that no server has an identity, so whatever they have is written anew.
	NotRestored RestoreStage = iota
	// PartlyIdentified means that all data is written, and that some servers have their identities.
	PartlyIdentified
	// Restored means that nothing is left to do.
	Restored
)

// Check changes nothing. It refuses servers that have anything but the work of a Restoration.
func (r *Restoration) Check(servers []NewServer) (RestoreStage, error) {
	if err := checkServers(servers); err != nil {
		return 0, err
	}
	r.set, r.pending = "", nil
	names, sources := make([]string, len(servers)), make([]string, len(servers))
	identified := 0
	for i, s := range servers {
		own, err := askTexts(s.Ask, 2, "MGET", initKey, restoreKey)
		if err != nil {
			return 0, refused("%s: %v", s.Name, err)
		}
		if own[0] != nil && own[1] != nil && !s.Inspection.Initialised() {
			names[i], sources[i] = *own[0], *own[1]
			continue
		}
		if s.Inspection.Initialised() && (own[1] == nil || *own[1] != r.Source) {
			return 0, refused("%s already belongs to a quorum, which a restore never overwrites: list new servers, or stop all proxies, and empty "+
				"all these servers (FLUSHALL). Do not run ringmain quorum init on them", s.Name)
		}
		set, err := r.setOf(s, i)
		switch {
		case err != nil:
			return 0, err
		case set == "":
			continue
		case r.set != "" && set != r.set:
			return 0, refused("%s belongs to another quorum than the servers before it: correct the addresses", s.Name)
		}
		r.set = set
		identified++
	}
	if identified == 0 {
		return NotRestored, nil
	}
	// A server that is empty by now may have voted since, so only a repair may fill it.
	for i := range servers {
		if names[i] == r.set && sources[i] == r.Source {
			r.pending = append(r.pending, i)
		}
	}
	switch {
	case identified+len(r.pending) <= len(servers)/2:
		return 0, refused("most servers have lost their data since an earlier restore: stop all proxies, empty all servers (FLUSHALL), and run this again. " +
			"If the quorum has been in use, skip further ahead")
	case len(r.pending) > 0:
		return PartlyIdentified, nil
	}
	return Restored, nil
}

// Begin takes the servers, also from another attempt, and deletes what that has written.
func (r *Restoration) Begin(servers []NewServer) error {
	r.set, r.pending = r.Random(), nil
	if origin := originOfName.FindString(r.Replaces); origin != "" {
		r.set = origin + "." + r.set
	}
	for i, s := range servers {
		if err := expectOne(s.Ask("EVAL", restoreBegin, 4, initKey, SettingsKey, restoreKey, IdentityKey, r.set, r.Hash, r.Source)); err != nil {
			return fmt.Errorf("%s: %w", s.Name, err)
		}
		r.pending = append(r.pending, i)
	}
	for _, s := range servers {
		for cursor := "0"; ; {
			reply, err := s.Ask("EVAL", restoreClear, 1, initKey, r.set, cursor, r.Prefix+"*")
			if cursor, _ = reply.(string); err == nil && cursor == "" {
				err = errChanged
			}
			if err != nil {
				return fmt.Errorf("%s: %w", s.Name, err)
			}
			if cursor == "0" {
				break
			}
		}
	}
	return nil
}

// Write stores up to 3,000 strings on one server. contents[i] is that of keys[i]. Several goroutines may call it at once.
func (r *Restoration) Write(s NewServer, keys, contents []string) error {
	args := append(make([]any, 0, 5+2*len(keys)), "EVAL", restoreWrite, 1+len(keys), initKey)
	for _, key := range keys {
		args = append(args, key)
	}
	args = append(args, r.set)
	for _, content := range contents {
		args = append(args, content)
	}
	if err := expectOne(s.Ask(args...)); err != nil {
		return fmt.Errorf("%s: %w", s.Name, err)
	}
	return nil
}

// Finish gives the servers their identities. The quorum serves as soon as a majority has them.
func (r *Restoration) Finish(servers []NewServer) error {
	for _, i := range r.pending { // while no server has an identity, another attempt can still begin anew
		if err := r.Write(servers[i], nil, nil); err != nil {
			return err
		}
	}
	for _, i := range r.pending {
		if err := r.identify(servers[i], i, r.set); err != nil {
			return fmt.Errorf("%s: %w", servers[i].Name, err)
		}
	}
	return nil
}

var errChanged = errors.New("another program has changed it at the same time")

// expectOne returns the error of a script that returns 1, unless the server is not as expected.
func expectOne(reply any, err error) error {
	if err == nil && reply != int64(1) {
		return errChanged
	}
	return err
}

// IsBeingRestored reports whether the server has the work of a Restoration, but no identity yet.
func (i *Inspection) IsBeingRestored() bool { return i.facts.restoring }

// awaitsRestore reports whether most servers lack an identity because a Restoration has not ended.
func (q *Set) awaitsRestore() bool {
	return q.count(func(s *server) bool { return s.problem == noIdentity }) >= q.majority() &&
		q.count(func(s *server) bool { return s.problem == noIdentity && s.restoring }) > 0
}

const (
	restoreBegin = `local begun = redis.call('EXISTS', KEYS[1], KEYS[3]) == 2 and redis.call('EXISTS', KEYS[4]) == 0
if not begun and redis.call('DBSIZE') > 0 then return 0 end
redis.call('MSET', KEYS[1], ARGV[1], KEYS[2], ARGV[2], KEYS[3], ARGV[3])
return 1`
	restoreClear = `if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
local page = redis.call('SCAN', ARGV[2], 'MATCH', ARGV[3], 'COUNT', 1000)
for _, key in ipairs(page[2]) do redis.call('DEL', key) end
return page[1]`
	restoreWrite = `if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
local all = {}
for i = 2, #KEYS do all[2*i-3], all[2*i-2] = KEYS[i], ARGV[i] end
if #all > 0 then redis.call('MSET', unpack(all)) end
return 1`
)
