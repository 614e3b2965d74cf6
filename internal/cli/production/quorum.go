package production

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/config"
)

// A quorum keeps locks and counters, with a server on each Raft member. These have the login and the TLS of the pool's servers.
const (
	quorumName     = "safe"
	quorumPath     = "quorums." + quorumName
	quorumUnit     = "ringmain-quorum@.service"
	quorumSettings = "quorum.conf"

	// QuorumFile is in each machine's folder, and has the quorum's name. A quorum that an operator has set up lacks it, and is left alone.
	QuorumFile = "generated-quorum"
	// newQuorumFile is beside ApplyScript, and lets it initialise the quorum once. The machines cannot know that it is new, because they
	// may all have been reinstalled. It is not in topNames, so neither an earlier version of the set-up nor a grown one brings it back.
	newQuorumFile = ".new-quorum"
	newQuorumText = "The quorum has never been used. apply.sh deletes this file, and initialises it. Never put this file back.\n"
)

// Patterns name the keys on the quorum, with the syntax of KEYS.
type Patterns struct{ Locks, Counters []string }

// IsEmpty reports whether there is no pattern of either kind.
func (p Patterns) IsEmpty() bool { return len(p.Locks)+len(p.Counters) == 0 }

// HasQuorum reports whether the generator has given the set-up a quorum.
func (s *Setup) HasQuorum() bool { return s.first().has(QuorumFile) }

// AddsQuorum reports whether the quorum was added after New or Open.
func (s *Setup) AddsQuorum() bool { return s.addsQuorum }

// QuorumHosts returns the machines with a server of the quorum.
func (s *Setup) QuorumHosts() []string {
	return slices.DeleteFunc(slices.Clone(s.Hosts), func(host string) bool { return !s.HasQuorum() || !s.folders[host].has(quorumUnit) })
}

// NamesDatabases reports whether the files have the setting databases, which folders of earlier releases lack.
func (s *Setup) NamesDatabases() bool {
	return (&document{text: s.first()[ConfigFile].text}).has("databases")
}

// AddPatterns puts further keys on the quorum. It adds the quorum if there is none.
func (s *Setup) AddPatterns(p Patterns) error {
	if err := errors.Join(p.check(), s.checkNoChange()); err != nil {
		return err
	}
	if !s.HasQuorum() {
		if err := s.addQuorum(); err != nil {
			return err
		}
	}
	return s.editConfigs(func(_ string, d *document) { p.addTo(d) })
}

// check returns an error unless a configuration accepts the patterns.
func (p Patterns) check() error {
	if p.IsEmpty() {
		return errors.New("name the quorum's keys, as in --locks 'lock:*' --counters 'counter:*'. " +
			"Counters in the pool are not taken over, so choose a prefix that no key has yet")
	}
	d := &document{text: "quorums: {" + quorumName + ": {embedded: 1}}\npools: {main: {embedded: 1}}\n"}
	p.addTo(d)
	err := d.err
	if err == nil {
		_, err = config.Parse(ConfigFile, []byte(d.text))
	}
	if problems, ok := errors.AsType[config.Problems](err); ok {
		err = errors.New(problems[0].Message)
	}
	if err != nil {
		return fmt.Errorf("--locks or --counters: %w", err)
	}
	return nil
}

// MaxTTL is the max_ttl of generated patterns.
const MaxTTL = "2m"

// addTo appends the patterns that a ConfigFile lacks. The first match applies, so those that it has keep their keys within their list.
func (p Patterns) addTo(d *document) {
	if !d.has(quorumPath) {
		d.fail(fmt.Errorf("it lacks %s: put that back", quorumPath))
	}
	for _, keys := range p.Locks {
		addPattern(d, "locks", keys, ", max_ttl: "+MaxTTL, "   # the longest lock; a replaced server does not vote for as long")
	}
	for _, keys := range p.Counters {
		addPattern(d, "counters", keys, "", "")
	}
}

func addPattern(d *document, list, keys, settings, comment string) {
	for _, other := range slices.Concat(d.children("locks"), d.children("counters")) {
		if strings.ReplaceAll(d.get(other+".keys"), "$${", "${") != keys {
			continue
		}
		if !strings.HasPrefix(other, list) || d.get(other+".quorum") != quorumName {
			d.fail(fmt.Errorf("%.80q is the pattern of %s already: name another one", keys, other))
		}
		return
	}
	entry := fmt.Sprintf("{keys: %s, quorum: %s%s}%s", quoted(keys), quorumName, settings, comment)
	if len(d.children(list)) == 0 {
		d.set(list, "\n- "+entry)
	} else {
		d.add(list, entry)
	}
}

func (s *Setup) addQuorum() error {
	members := s.members()
	if len(members) != 3 && len(members) != 5 {
		return fmt.Errorf("a quorum has a server on each of 3 or 5 Raft members, but %d folders have %s: put the missing ones back", len(members), raftKey)
	}
	for _, host := range s.Hosts {
		f := s.folders[host]
		if f.has(quorumUnit) || f.has(quorumSettings) || strings.Contains(f[ServersFile].text, fmt.Sprint("@", quorumPort, ".")) {
			return fmt.Errorf("%s has its own %s, %s or server on port %d, so go on by hand: see docs/quorums.md", host, quorumUnit, quorumSettings, quorumPort)
		}
	}
	var addresses []string
	for _, host := range members {
		if err := s.addServer(host, quorumServer, render(quorumSettings)); err != nil {
			return err
		}
		addresses = append(addresses, quotedAddress(host, quorumPort))
	}
	s.put(QuorumFile, file{quorumName + "\n", plain})
	s.addsQuorum = true
	return s.editConfigs(func(host string, d *document) {
		if d.has(quorumPath) {
			d.fail(fmt.Errorf("there is a quorum named %s already: edit its patterns, as docs/quorums.md shows", quorumName))
		}
		// The timeout is the longest, because the pool's servers share the disks.
		quorum := "\nnode_timeout: 400ms" + s.accessLines(host) + "\nnodes: [" + strings.Join(addresses, ", ") + "]"
		if len(d.children("quorums")) == 0 {
			d.set("quorums", "\n"+entryText(quorumName+":", 0, quorum, ""))
		} else {
			d.set(quorumPath, quorum)
		}
	})
}
