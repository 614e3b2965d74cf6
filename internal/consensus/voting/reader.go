package voting

import (
	"cmp"
	"errors"
	"fmt"
)

// Reader runs scripts on one server of a persistent quorum, for a command-line tool. The tool's patterns and TTLs need not be those of
// the server, so its scripts must only read.
type Reader struct {
	// Set is the random name of the server's quorum.
	Set             string
	identity, runID string
	server          int
	found           *Inspection
	ask             Ask
}

// NewReader examines a server. The error is a clause without its name, and says why it must not vote. server is its index in the
// configuration, and nodes is as in Settings.
func NewReader(ask Ask, server int, nodes string) (*Reader, error) {
	i, err := Inspect(FsyncAlways, ask)
	if err != nil {
		return nil, fmt.Errorf("cannot be checked: %w", err)
	}
	settings := ""
	if i.facts.settings != nil {
		settings = *i.facts.settings
	}
	if problem := cmp.Or(i.Problem(FsyncAlways), i.Mismatch(server, nodes, settings, FsyncAlways)); problem != "" {
		return nil, errors.New(problem)
	}
	id, _ := ParseIdentity(*i.facts.identity) // Mismatch has checked it
	return &Reader{Set: id.Set, identity: *i.facts.identity, runID: i.RunID(), server: server, found: i, ask: ask}, nil
}

// IsReplaced reports whether another server of the quorum knows of a later turn or repair for this one's seat. It has then missed writes,
// although the list may have been changed back. other may be nil.
func (r *Reader) IsReplaced(other *Reader) bool {
	return other != nil && other.Set == r.Set &&
		(other.found.seats().turns.at(r.server) > r.found.seats().turns.at(r.server) || r.found.IsSuperseded(other.found))
}

// readerGuard lets only the examined process answer, and only while it has its data.
const readerGuard = `local process, identity = table.remove(ARGV), table.remove(ARGV)
if redis.call('GET', '` + IdentityKey + `') ~= identity or not string.find(redis.call('INFO', 'server'), process, 1, true) then return 0 end
`

// Read runs the body of a script that returns an array of strings. The Outcome is Done or NotDone.
func (r *Reader) Read(body string, keys, args []string) Answer {
	request := append(make([]any, 0, 5+len(keys)+len(args)), "EVAL", readerGuard+body, len(keys))
	for _, list := range [][]string{keys, args, {r.identity, r.runID}} {
		for _, text := range list {
			request = append(request, text)
		}
	}
	reply, err := r.ask(request...)
	if err != nil {
		return Answer{Outcome: NotDone, Reason: "has failed: " + err.Error()}
	}
	list, isList := reply.([]any)
	if !isList {
		return Answer{Outcome: NotDone, Reason: "was restarted or emptied meanwhile"}
	}
	values := make([]Value, len(list))
	for i, element := range list {
		values[i].Text, _ = element.(string)
	}
	return Answer{Outcome: Done, Values: values}
}
