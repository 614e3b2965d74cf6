package voting

import (
	"errors"
	"fmt"
	"time"

	"ringmain/internal/consensus/terms"
	"ringmain/internal/servererr"
	"ringmain/internal/serverinfo"
)

// Inspection is what a command-line tool has found out about a server. Its methods check the server by the same
// rules as a running Ringmain.
type Inspection struct {
	facts facts
	keys  map[int]int // number of keys by database
}

// Ask executes a command on a server. The reply is a string, an int64, nil, or an []any of these. An error reply is
// returned as an error.
type Ask func(args ...any) (any, error)

// Inspect examines a server for a quorum with the given persistence. The error can be ErrNoConfig.
func Inspect(p Persistence, ask Ask) (*Inspection, error) {
	i := &Inspection{keys: map[int]int{}}
	i.facts.config = map[string]string{}
	info, err := ask("INFO")
	if err == nil {
		text, _ := info.(string)
		if err = i.facts.readText([]byte(text)); err == nil {
			i.readKeys(text)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("INFO: %w", err)
	}
	if p == FsyncAlways {
		for _, w := range wanted {
			if i.facts.config[w.name], err = askConfig(ask, w.name); err != nil {
				return nil, err
			}
		}
	}
	if err := i.facts.askStored(ask); err != nil {
		return nil, err
	}
	if i.facts.quarantine, err = askTTL(ask, QuarantineKey); err != nil {
		return nil, err
	}
	return i, nil
}

// askConfig returns the value of a server's parameter, or ErrNoConfig if the server will never tell.
func askConfig(ask Ask, name string) (string, error) {
	reply, err := ask("CONFIG", "GET", name)
	pair, isArray := reply.([]any)
	_, isRefusal := errors.AsType[errorReply](err)
	switch {
	case isRefusal && servererr.IsUnsupported(err.Error()), isArray && len(pair) == 0:
		return "", ErrNoConfig
	case err != nil:
		return "", fmt.Errorf("CONFIG: %w", err)
	case len(pair) != 2:
		return "", fmt.Errorf("CONFIG: %w", errShape)
	}
	value, _ := pair[1].(string)
	return value, nil
}

// errorReply is an error of Ask that the server has sent, like redis.Error.
type errorReply interface {
	error
	RedisError()
}

// askStored sends stateRequest.
func (f *facts) askStored(ask Ask) error {
	var request []any
	for _, word := range stateRequest {
		request = append(request, word)
	}
	values, err := askTexts(ask, len(request)-1, request...)
	if err != nil {
		return err
	}
	return f.setState(values)
}

// askTTL returns the remaining time of a key, which is negative if the key does not exist.
func askTTL(ask Ask, key string) (time.Duration, error) {
	left, err := ask("PTTL", key)
	ms, ok := left.(int64)
	if err == nil && !ok {
		err = errShape
	}
	if err != nil {
		return 0, fmt.Errorf("PTTL: %w", err)
	}
	return time.Duration(ms) * time.Millisecond, nil
}

// askTexts executes a command, and decodes the reply. The reply must be an array of n strings. Null elements are
// nil in the result.
func askTexts(ask Ask, n int, args ...any) ([]*string, error) {
	reply, err := ask(args...)
	if err != nil {
		return nil, fmt.Errorf("%v: %w", args[0], err)
	}
	array, _ := reply.([]any)
	if len(array) != n {
		return nil, fmt.Errorf("%v: %w", args[0], errShape)
	}
	list := make([]*string, n)
	for i, element := range array {
		if text, ok := element.(string); ok {
			list[i] = &text
		}
	}
	return list, nil
}

// readKeys parses the number of keys of each database from lines of INFO such as db0:keys=1,expires=0,avg_ttl=0.
func (i *Inspection) readKeys(info string) {
	for database := range serverinfo.Info(info).Databases() {
		if database.Keys != serverinfo.Unknown {
			i.keys[database.Number] = int(database.Keys)
		}
	}
}

// Problem returns why the server's configuration is unsuitable for a quorum, or "".
func (i *Inspection) Problem(p Persistence) string { return i.facts.configProblem(p) }

// RunID returns the run id of the server's process.
func (i *Inspection) RunID() string { return i.facts.runID }

// IsSameProcess reports whether both inspections are of one process. other may be nil.
func (i *Inspection) IsSameProcess(other *Inspection) bool {
	return other != nil && i.RunID() == other.RunID()
}

// Initialised reports whether the server has an identity, even if it is the identity of another quorum.
func (i *Inspection) Initialised() bool { return i.facts.identity != nil }

// Mismatch returns why an initialised server does not match the configuration of the quorum, or "" if it does. server
// is its index in the configuration. nodes and hash are the same as Nodes and Hash in Settings.
func (i *Inspection) Mismatch(server int, nodes, hash string, p Persistence) string {
	_, problem, _ := i.facts.identityProblem(server, nodes, hash, p != FsyncAlways)
	return problem
}

// Has reports whether the server stores a configuration, in which it has this index.
func (i *Inspection) Has(server int, shared terms.Shared) bool {
	found := i.facts.stored()
	id, ok := ParseIdentity(found.identity)
	return ok && id.Index == server && shared.Equal(terms.Shared{Nodes: id.Nodes, Hash: found.settings})
}

// identity returns the zero value if the server has no valid one.
func (i *Inspection) identity() Identity {
	id, _ := ParseIdentity(i.facts.stored().identity)
	return id
}

func (i *Inspection) seats() seats { return parseSeats(i.facts.seats, i.identity().Nodes) }

// Quarantine returns the remaining time of the quarantine that the server stores under QuarantineKey, or 0.
func (i *Inspection) Quarantine() time.Duration { return max(0, i.facts.quarantine) }

// Keys returns the number of keys in database 0 (first) and in all other databases together (others). Quorums use
// only database 0.
func (i *Inspection) Keys() (first, others int) {
	for db, keys := range i.keys {
		if db == 0 {
			first += keys
		} else {
			others += keys
		}
	}
	return first, others
}
