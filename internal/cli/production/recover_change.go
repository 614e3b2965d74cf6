package production

import (
	"fmt"
	"slices"
	"strings"
)

// resumeChange recognises a change that is under way by the machines' files, so that Continue finishes it. That of an authority or of
// Raft's key has lost its next keys, but can simply begin again.
func (s *Setup) resumeChange() error {
	d := &document{text: s.first()[ConfigFile].text}
	offersTLS := d.get(mainPool+".tls.optional") == "true" && fileAt(d, mainPool+".tls.ca_file") == authorityCertificate && s.first().has(hostKey)
	switch {
	case awaitsNodes(d):
		s.resume(1, changeMoveIn)
		return s.recoverPlannedNodes()
	case oldServerIn(d) != "" && s.stepCount() == 2:
		s.resume(2, changeMoveIn)
	case offersTLS && s.HasTLS():
		s.resume(2, changeTLS)
	case offersTLS && plainPort.MatchString(s.first()[serverUnit].text):
		s.put(serverTLSFile, file{render(serverTLSFile), plain}) // no file names it yet, so it is not installed
		s.resume(1, changeTLS)
	default:
		return s.resumeRotations()
	}
	return nil
}

func (s *Setup) resume(done int, changes ...string) {
	s.recordChange(done, changes)
	s.notef("A change is under way (%s), and has taken step %d.", strings.Join(changes, ", "), done)
	for _, change := range changes {
		if then := stepsOf(change)[done-1].then; then != "" && !slices.Contains(s.Progress.Then, then) {
			s.Progress.Then = append(s.Progress.Then, then)
		}
	}
}

func (s *Setup) resumeRotations() error {
	passwords, err := s.passwordFiles()
	var changes []string
	for _, name := range slices.Sorted(slices.Values(passwords)) {
		if f := s.first(); f.has(previousOf(name)) && f[previousOf(name)].secret() != f[name].secret() {
			changes = append(changes, rotationPrefix+name)
		}
	}
	if len(changes) > 0 {
		s.resume(1, changes...)
	}
	return err
}

// oldServerIn returns the address of the server that a set-up moves in from, or "".
func oldServerIn(d *document) string {
	if old := d.get(mainPool + ".addresses.0.address"); old == d.get(mainPool+".moves.keep_data.0") {
		return old
	}
	return ""
}

// awaitsNodes reports whether that server is still the pool's only node.
func awaitsNodes(d *document) bool {
	old := oldServerIn(d)
	return old != "" && len(d.children(mainPool+".nodes")) == 1 && d.get(mainPool+".nodes.0.address") == old
}

// recoverPlannedNodes finds the nodes that no ConfigFile lists yet. In the ring of addNodes, each host starts the primary of one node, and
// the replica of the one before.
func (s *Setup) recoverPlannedNodes() error {
	starts := func(host string, node int) bool {
		return strings.Contains(s.folders[host][ServersFile].text, fmt.Sprint("@", firstPort+node%len(s.Hosts), "."))
	}
	var ring []string
	for node := range s.Hosts {
		i := slices.IndexFunc(s.Hosts, func(host string) bool { return starts(host, node) && starts(host, node+len(s.Hosts)-1) })
		if i < 0 {
			return fmt.Errorf("the input lacks a machine with a server on port %d: export all machines", firstPort+node)
		}
		ring = append(ring, s.Hosts[i])
	}
	s.Nodes = addNodes(nil, nil, ring)
	return s.awaitNodes()
}
