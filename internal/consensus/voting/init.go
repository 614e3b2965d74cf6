package voting

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// initKey contains the random name of the new quorum while its servers are being initialised. Each initialisation
// chooses a different name. If two initialisations run at the same time, each of them continues only on servers where
// initKey contains the name that it has chosen.
const initKey = "__ringmain:init"

// Initialisation initialises the servers of a quorum in two steps. First, it stores the settings on all servers. When
// all servers have the settings, it gives each server its identity. If the initialisation is interrupted, at least one
// server has settings but no identity. From this, the next attempt knows that the initialisation was not completed.
type Initialisation struct {
	// Nodes, Hash and Terms are the same as in Settings.
	Nodes, Hash, Terms string
	// Quarantine is how long the servers do not vote on locks after the initialisation. Somebody may just have emptied
	// them, and clients may still hold locks that the servers stored before that.
	Quarantine time.Duration
	Random     func() string
	// BeforeWrite, if set, is called when all servers have turned out to be fit and empty. Its error ends the initialisation.
	BeforeWrite func() error
}

// NewServer is a server to initialise, with the result of Inspect.
type NewServer struct {
	Name       string
	Inspection *Inspection
	Ask        Ask
}

// The errors of Initialisation wrap ErrNothingChanged if no server was changed, or if all changes have been undone.
var ErrNothingChanged = errors.New("nothing was changed")

// ErrTryLater is wrapped by the error about a server that is still starting.
var ErrTryLater = errors.New("try again later")

func refused(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrNothingChanged, fmt.Sprintf(format, args...))
}

// checkServers checks the processes and the configuration of the servers, but not their keys.
func checkServers(servers []NewServer) error {
	processes := map[string]string{}
	for _, s := range servers {
		if other, twice := processes[s.Inspection.RunID()]; twice {
			return refused("%s is the same server as %s", s.Name, other)
		}
		processes[s.Inspection.RunID()] = s.Name
		if problem := s.Inspection.Problem(FsyncAlways); problem != "" {
			return refused("%s %s", s.Name, problem)
		}
		if s.Inspection.facts.rewriting {
			return fmt.Errorf("%w: %w", refused("%s %s", s.Name, firstFile), ErrTryLater)
		}
	}
	return nil
}

// Run initialises the servers. Their order must be the same as in the configuration. If all servers were already
// initialised, Run changes nothing and returns true.
func (f *Initialisation) Run(servers []NewServer) (already bool, err error) {
	if err := checkServers(servers); err != nil {
		return false, err
	}
	sets := map[string]bool{}
	var initialised, empty []string // names of servers
	for i, s := range servers {
		set, err := f.setOf(s, i)
		switch {
		case err != nil:
			return false, err
		case set == "":
			empty = append(empty, s.Name)
		default:
			initialised = append(initialised, s.Name)
			sets[set] = true
		}
	}
	switch {
	case len(sets) > 1:
		return false, refused("%s are initialised, but for different quorums: correct the addresses. If nobody uses the other quorum, "+
			"empty its servers (FLUSHALL), which deletes its locks and counters", strings.Join(initialised, ", "))
	case len(empty) == 0:
		return true, nil
	case len(initialised) > 0 && len(initialised) <= len(servers)/2:
		return false, refused("a majority has lost its data, or was never initialised: %s. Keep %s, which still has data, and see "+
			"docs/runbooks.md#a-quorum-has-no-majority. To start over without any locks and counters, stop all Ringmain processes, "+
			"empty all servers (FLUSHALL), and run this again", strings.Join(empty, ", "), strings.Join(initialised, ", "))
	case len(initialised) > 0:
		return false, refused("the quorum is already initialised (%s), and only %s is empty: the running Ringmain repairs it, if repair is auto. "+
			"To start over without any locks and counters, empty all servers (FLUSHALL)", strings.Join(initialised, ", "), strings.Join(empty, ", "))
	}
	if f.BeforeWrite != nil {
		if err := f.BeforeWrite(); err != nil {
			return false, fmt.Errorf("%w: %w", ErrNothingChanged, err)
		}
	}
	return false, f.write(servers)
}

// If the server was already initialised, setOf returns the random name that its quorum got. If the server is empty,
// setOf returns "". It returns an error if the server belongs to another quorum or has other data.
func (f *Initialisation) setOf(s NewServer, index int) (set string, err error) {
	facts := &s.Inspection.facts
	first, others := s.Inspection.Keys()
	id, why, _ := facts.identityProblem(index, f.Nodes, f.Hash, false)
	switch {
	case facts.restoring:
		return "", refused("%s has an unfinished restore: wait for its end, or run ringmain restore again", s.Name)
	case facts.identity == nil && facts.settings != nil:
		return "", refused("%s has an incomplete identity: an earlier `ringmain quorum init` was interrupted, or the server has lost a part of "+
			"its data. The running Ringmain repairs the server, if repair is auto. If no Ringmain has used this quorum yet, "+
			"empty the servers (FLUSHALL), which deletes all their keys, and run this again", s.Name)
	case facts.identity == nil && first+others > 0:
		return "", refused("%s is not empty (keys: %d): use another server. If nobody needs these keys, delete them (FLUSHALL)", s.Name, first+others)
	case facts.identity == nil:
		return "", nil
	case why == otherSettings:
		return "", refused("%s %s. To change the settings of a quorum: ringmain quorum change", s.Name, why)
	case why != "":
		return "", refused("%s %s", s.Name, why)
	}
	return id.Set, nil
}

// write gives all servers an identity, in the two steps that the comment of Initialisation describes.
func (f *Initialisation) write(servers []NewServer) error {
	set := f.Random()
	for i, s := range servers {
		made, err := s.Ask("EVAL", initFirstStep, 2, initKey, SettingsKey, set, f.Hash)
		if err == nil && made == int64(1) {
			continue
		}
		if err == nil {
			err = errors.New("it is no longer empty")
		}
		// The first step must also be undone on s: even if s did not answer, it may have executed the step.
		for _, undo := range servers[:i+1] {
			if _, failed := undo.Ask("EVAL", initUndo, 2, initKey, SettingsKey, set); failed != nil {
				return fmt.Errorf("%s: %w; %s may have an incomplete identity, because it could not be undone there: %w", s.Name, err, undo.Name, failed)
			}
		}
		return refused("%s: %v", s.Name, err)
	}
	for i, s := range servers {
		if err := f.identify(s, i, set); err != nil {
			return fmt.Errorf("%s has an incomplete identity (servers initialised so far: %d of %d): %w. "+
				"If no Ringmain has used this quorum yet, empty the servers (FLUSHALL) and run this again", s.Name, i, len(servers), err)
		}
	}
	return nil
}

// identify is the second step, for the server with this index. The terms come with the identity, so that a proxy with other patterns
// can read them before any proxy has used the server.
func (f *Initialisation) identify(s NewServer, index int, set string) error {
	id := Identity{Set: set, Index: index, Nodes: f.Nodes, Generation: f.Random()}
	return expectOne(s.Ask("EVAL", initSecondStep, 4, initKey, IdentityKey, QuarantineKey, TermsKey, set, id.String(),
		strconv.FormatInt(f.Quarantine.Milliseconds(), 10), f.Terms))
}

const (
	initFirstStep = `if redis.call('DBSIZE') > 0 then return 0 end
redis.call('MSET', KEYS[1], ARGV[1], KEYS[2], ARGV[2])
return 1`
	initUndo = `if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
redis.call('DEL', KEYS[1], KEYS[2])
return 1`
	initSecondStep = `if redis.call('GET', KEYS[1]) ~= ARGV[1] or redis.call('EXISTS', KEYS[2]) == 1 then return 0 end
redis.call('DEL', KEYS[1])
redis.call('MSET', KEYS[2], ARGV[2], KEYS[4], ARGV[4])
if tonumber(ARGV[3]) > 0 then redis.call('SET', KEYS[3], '` + firstQuarantine + `', 'PX', ARGV[3]) end
return 1`
)
