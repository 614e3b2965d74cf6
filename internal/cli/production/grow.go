package production

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
)

// AddHosts adds machines, each with a follower and a new node. The earlier ones keep their secrets, their servers and the edits in their
// files. certificates is a folder with the operator's own for the new machines, or "".
func (s *Setup) AddHosts(hosts []string, certificates string) error {
	for _, host := range hosts {
		if slices.Contains(s.Hosts, host) {
			return fmt.Errorf("%s is in the set-up already: name only the new hosts", host)
		}
	}
	if err := errors.Join(checkHosts(slices.Concat(s.Hosts, hosts)), s.checkNoChange()); err != nil {
		return err
	}
	if err := s.listNodesOn(hosts); err != nil {
		return err
	}
	model, common := s.Hosts[0], maps.Clone(s.first())
	for _, name := range []string{raftCertificate, raftKey, BackupService, BackupTimer, ServersFile} {
		delete(common, name)
	}
	if s.HasQuorum() { // its number of servers is fixed
		delete(common, quorumUnit)
		delete(common, quorumSettings)
	}
	own, shared, found := strings.Cut(common[ConfigFile].text, sharedLine)
	if !found {
		return fmt.Errorf("%s of %s lacks the line %q: put it back below topology", ConfigFile, model, strings.TrimSpace(sharedLine))
	}
	words := strings.Fields(common[MachineFile].text)
	if len(words) == 0 {
		return fmt.Errorf("the file %s of %s is empty: copy it from /etc/ringmain on that machine", MachineFile, model)
	}
	for _, host := range hosts {
		listeners, err := listenersLike(own, host)
		if err != nil {
			return fmt.Errorf("%s of %s: %w", ConfigFile, model, err)
		}
		s.addMachine(host, words[len(words)-1], nil, common, listeners, shared)
	}
	s.Hosts = slices.Concat(s.Hosts, hosts)
	if s.HasTLS() || certificates != "" {
		return s.certify(hosts, certificates)
	}
	return nil
}

// listNodesOn adds the nodes of new hosts to Nodes, and to the files of the earlier ones.
func (s *Setup) listNodesOn(hosts []string) error {
	before, err := nodesIn(s.first()[ConfigFile].text)
	if err != nil {
		return fmt.Errorf("%s of %s: %w", ConfigFile, s.Hosts[0], err)
	}
	s.Nodes = addNodes(before, s.Hosts, hosts)
	return s.editConfigs(func(host string, d *document) {
		for _, n := range s.Nodes[len(before):] {
			d.add(mainPool+".nodes", n.inYAML())
			if s.HasCache() && d.has(cachePool) {
				d.add(cachePool+".nodes", cacheNode(n.Primary))
			}
		}
		if after, err := nodesIn(d.text); err != nil || !slices.Equal(after, s.Nodes) {
			d.fail(errors.New("the nodes of pool main must be the same on all machines"))
		}
		s.wantServers(host)
	})
}

// listenersLike returns the section listeners of a new host. It is that in the text of an earlier machine, so that clients find the same on
// all, but without that machine's addresses.
func listenersLike(earlier, host string) (string, error) {
	d := &document{text: earlier}
	for _, listener := range d.children("listeners") {
		if announced, port, _ := net.SplitHostPort(d.get(listener + ".announce")); announced != "" {
			d.set(listener+".announce", quoted(net.JoinHostPort(host, port)))
		}
		address := listener + ".address"
		if !d.has(address) {
			address = listener
		}
		bound, port, _ := net.SplitHostPort(d.get(address))
		switch {
		case !net.ParseIP(bound).IsGlobalUnicast():
		case net.ParseIP(host) != nil:
			d.set(address, quoted(net.JoinHostPort(host, port)))
		default:
			d.set(address, quoted(":"+port))
			d.remove(listener + ".allow_open") // was meant for one network
		}
	}
	section := d.section("listeners")
	return section, d.err
}

// nodesIn returns the nodes in the text of a ConfigFile.
func nodesIn(text string) (nodes []Node, _ error) {
	var c struct {
		Pools struct {
			Main struct {
				Nodes []struct {
					Name, Address string
					Replicas      []string
				}
			}
		}
	}
	d := document{text: text}
	if top := d.parse(); top != nil {
		d.fail(top.Decode(&c))
	}
	if d.err != nil {
		return nil, d.err
	}
	for _, listed := range c.Pools.Main.Nodes {
		host, digits, _ := net.SplitHostPort(listed.Address) // after an error, digits is no number
		port, err := strconv.Atoi(digits)
		if err == nil && len(listed.Replicas) == 1 {
			replica, samePort, _ := net.SplitHostPort(listed.Replicas[0])
			if samePort == digits && port >= firstPort && port <= lastPort {
				nodes = append(nodes, Node{Name: listed.Name, Primary: host, Replica: replica, Port: port})
				continue
			}
		}
		return nil, fmt.Errorf("node %.80q is not as generated, with one replica at the same port: add further nodes by hand", listed.Name)
	}
	if len(nodes) == 0 {
		return nil, errors.New("pool main has no nodes: copy the file from /etc/ringmain on that machine")
	}
	return nodes, nil
}
