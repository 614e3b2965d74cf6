package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/quorums"
	"ringmain/internal/wording"
)

const (
	// checkTimeout is the maximum time for the checks of all servers together.
	checkTimeout = 3 * time.Second
	// sampledKeys is the approximate number of keys that are checked on each server.
	sampledKeys = 1000
)

// serverCheck is the result of checking a server of a quorum.
type serverCheck struct {
	path       string // in the configuration, for example quorums.safe.nodes[0]
	inspection *voting.Inspection
	// foreign is a key of another application, or "" if the check found no such key on the server.
	foreign string
	// unmatched is the key of a lock that matches no pattern of the quorum, or "" if the check found no such lock.
	unmatched string
	err       error
}

// checkQuorums connects to the servers of all quorums, and returns warnings and notes about them. It changes nothing on the
// servers.
func checkQuorums(ctx context.Context, cfg *config.Config) (warnings, notes []string) {
	names := slices.Sorted(maps.Keys(cfg.Quorums))
	found := make([][]serverCheck, len(names))
	var all sync.WaitGroup
	for i, name := range names {
		found[i] = make([]serverCheck, len(cfg.Quorums[name].Nodes))
		for server := range found[i] {
			all.Go(func() { found[i][server] = checkServer(ctx, cfg, name, server) })
		}
	}
	all.Wait()
	for i, name := range names {
		w, n := describe(cfg, name, found[i])
		warnings, notes = append(warnings, w...), append(notes, n...)
	}
	return warnings, notes
}

// checkServer examines a server of a quorum, and looks for keys that the quorum does not use.
func checkServer(ctx context.Context, cfg *config.Config, name string, server int) serverCheck {
	found := serverCheck{path: fmt.Sprintf("quorums.%s.nodes[%d]", name, server)}
	client, err := quorums.Client(cfg, name, server)
	if err != nil {
		found.err = err
		return found
	}
	defer func() { _ = client.Close() }()
	found.inspection, found.err = voting.Inspect(quorums.PersistenceOf(cfg.Quorums[name]), quorums.AskThrough(ctx, client))
	if found.err != nil {
		return found
	}
	keys, _, err := client.Scan(ctx, 0, "", sampledKeys).Result()
	if err != nil {
		found.err = fmt.Errorf("SCAN: %w", err)
		return found
	}
	for _, key := range keys {
		if belongsToQuorum(cfg, name, key) {
			continue
		}
		companions, err := client.Exists(ctx, companionPrefix+key).Result()
		switch {
		case err != nil:
			found.err = fmt.Errorf("EXISTS: %w", err)
			return found
		case companions == 0:
			found.foreign = key
			return found
		}
		found.unmatched = key
	}
	return found
}

// For each lock, a server also stores a second key with details of the lock. Its name is companionPrefix, followed by
// the key of the lock. Without this second key, a key is not a lock, so another application has written it.
const companionPrefix = config.Reserved + "f:"

// belongsToQuorum reports whether the quorum with the given name uses the given key, which was found on one of its
// servers.
func belongsToQuorum(cfg *config.Config, name, key string) bool {
	p, matched := patternOf(cfg, []byte(key))
	return strings.HasPrefix(key, config.Reserved) || matched && p.Kind == "lock" && p.Quorum == name
}

// describe turns the results for the servers of a quorum into warnings and notes.
func describe(cfg *config.Config, name string, found []serverCheck) (warnings, notes []string) {
	q := cfg.Quorums[name]
	paths := map[string]string{} // the path of each server, by its run id
	reached := 0
	var uninitialised []string // addresses
	for i := range found {
		server := &found[i]
		if errors.Is(server.err, voting.ErrNoConfig) {
			warnings = append(warnings, fmt.Sprintf("%s: %v", server.path, server.err))
			continue
		}
		if server.err != nil {
			notes = append(notes, fmt.Sprintf("%s: cannot be checked: %v", server.path, shortError(server.err)))
			continue
		}
		reached++
		if other, twice := paths[server.inspection.RunID()]; twice {
			warnings = append(warnings, fmt.Sprintf("%s: is the same server as %s", server.path, other))
		}
		paths[server.inspection.RunID()] = server.path
		if !server.inspection.Initialised() {
			uninitialised = append(uninitialised, q.Nodes[i])
		}
		if slices.ContainsFunc(found, func(other serverCheck) bool { return server.inspection.IsSuperseded(other.inspection) }) {
			warnings = append(warnings, server.path+": "+voting.Superseded)
		}
		w, n := server.describe(cfg, name, i)
		warnings, notes = append(warnings, w...), append(notes, n...)
	}
	switch {
	case quorums.PersistenceOf(q) == voting.None || len(uninitialised) == 0:
	case len(uninitialised) > reached/2 && slices.ContainsFunc(found, func(s serverCheck) bool { return s.err == nil && s.inspection.IsBeingRestored() }):
		notes = append(notes, fmt.Sprintf("quorums.%s: has an unfinished restore: wait for its end, or run `ringmain restore --only-counters` again", name))
	case len(uninitialised) == reached:
		notes = append(notes, fmt.Sprintf("quorums.%s: is not initialised yet: run `ringmain quorum init %s`", name, name))
	default:
		warnings = append(warnings, dataLost(name, uninitialised, len(found)))
	}
	return warnings, notes
}

// dataLost returns the warning for a quorum in which only some servers are initialised.
func dataLost(name string, uninitialised []string, servers int) string {
	advice := "the running Ringmain repairs this if repair is auto"
	if len(uninitialised) > servers/2 {
		advice = "this is a majority: see docs/runbooks.md#a-quorum-has-no-majority"
	}
	return fmt.Sprintf("quorums.%s: data lost, or never initialised, on %s; %s", name, strings.Join(uninitialised, ", "), advice)
}

// describe turns the result for a server into warnings and notes. index is the index of the server in the quorum.
func (c *serverCheck) describe(cfg *config.Config, name string, index int) (warnings, notes []string) {
	warn := func(format string, args ...any) {
		warnings = append(warnings, c.path+": "+fmt.Sprintf(format, args...))
	}
	note := func(format string, args ...any) {
		notes = append(notes, c.path+": "+fmt.Sprintf(format, args...))
	}
	q := cfg.Quorums[name]
	persistence := quorums.PersistenceOf(q)
	if problem := c.inspection.Problem(persistence); problem != "" {
		warn("%s", problem)
	}
	if c.inspection.Initialised() {
		if why := c.inspection.Mismatch(index, q.SetHash(), cfg.SettingsHash(name), persistence); why != "" {
			warn("%s", why)
		}
	}
	if remaining := c.inspection.Quarantine(); remaining > 0 {
		note("may have lost locks, and does not vote for another %v", remaining.Round(time.Second))
	}
	if c.unmatched != "" {
		note("has a lock that matches no pattern, %s, from another proxy or an earlier configuration; it expires with its TTL", quotedStart(c.unmatched))
	}
	if c.foreign != "" {
		warn("has keys of another application, such as %s: use the servers of a quorum for nothing else", quotedStart(c.foreign))
	}
	if _, others := c.inspection.Keys(); others > 0 {
		warn("has %s in other databases: use the servers of a quorum for nothing else", wording.Count(others, "key"))
	}
	return warnings, notes
}

// quotedStart returns the first 128 bytes of a key in quotes.
func quotedStart(key string) string { return strconv.Quote(key[:min(len(key), 128)]) }

// If err is a timeout, shortError returns a shorter error, because the client library's own text is long. It returns all
// other errors unchanged.
func shortError(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return errors.New("it does not respond")
	}
	return err
}
