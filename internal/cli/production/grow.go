package production

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml"
)

// Grow returns the set-up in dir with further hosts, each with a follower and a new node. The earlier machines keep their secrets,
// their servers and the edits in their files.
func Grow(dir string, hosts []string) (*Setup, error) {
	s, err := read(dir)
	if err != nil {
		return nil, fmt.Errorf("%w; --grow needs the folder that the machines were installed from", err)
	}
	earlier := s.Hosts
	s.Hosts = slices.Concat(earlier, hosts)
	for _, host := range hosts {
		if slices.Contains(earlier, host) {
			return nil, fmt.Errorf("%s is in %s already: name only the new hosts", host, dir)
		}
	}
	if err := checkHosts(s.Hosts); err != nil {
		return nil, err
	}
	first := filepath.Join(dir, earlier[0])
	before, err := nodesIn(s.folders[earlier[0]][configFile].text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(first, configFile), err)
	}
	s.Nodes = addNodes(before, earlier, hosts)
	for _, host := range earlier {
		f := s.folders[host]
		text := strings.TrimRight(f[configFile].text, "\n") + "\n" + nodeLines(s.Nodes[len(before):])
		if after, err := nodesIn(text); err != nil || !slices.Equal(after, s.Nodes) {
			return nil, fmt.Errorf("%s: the nodes of pool main must be the same on all machines, and end the file, with one line each",
				filepath.Join(dir, host, configFile))
		}
		f[configFile], f[serversFile] = file{text, f[configFile].mode}, s.serversOf(host)
	}

	common := maps.Clone(s.folders[earlier[0]])
	maps.DeleteFunc(common, func(name string, _ file) bool { return strings.HasPrefix(name, "raft.") })
	delete(common, backupService)
	delete(common, backupTimer)
	own, shared, found := strings.Cut(common[configFile].text, sharedLine)
	if !found {
		return nil, fmt.Errorf("%s lacks the line %q: put it back below topology", filepath.Join(first, configFile), strings.TrimSpace(sharedLine))
	}
	words := strings.Fields(common[machineFile].text)
	if len(words) == 0 {
		return nil, fmt.Errorf("%s is empty: copy it from /etc/ringmain on that machine", filepath.Join(first, machineFile))
	}
	for _, host := range hosts {
		s.addMachine(host, words[len(words)-1], nil, common, listenersLike(own, host), shared)
	}
	return s, nil
}

// acceptUsers matches the line of a Sentinel listener that lets applications log in with their own password.
var acceptUsers = regexp.MustCompile(`(?m)^ +accept_users: true\b.*\n`)

// replicaMode matches a listener with that mode in any style, but not in a comment. replicaListener matches the generated one.
var (
	replicaMode     = regexp.MustCompile(`(?mi)^[^#\n]*\bmode: *["']?replica\b`)
	replicaListener = regexp.MustCompile(`(?m)^.*\bmode: replica}.*\n`)
)

// listenersLike returns the listeners of a new host. They offer no more than those in the text of an earlier machine, so that clients
// find the same on all machines.
func listenersLike(earlier, host string) string {
	text := listenersOf(host)
	if !acceptUsers.MatchString(earlier) {
		text = acceptUsers.ReplaceAllString(text, "")
	}
	if !replicaMode.MatchString(earlier) {
		text = replicaListener.ReplaceAllString(text, "")
	}
	return text
}

// nodesIn returns the nodes in the text of a configFile.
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
	if err := yaml.Unmarshal([]byte(text), &c); err != nil {
		return nil, err
	}
	for _, listed := range c.Pools.Main.Nodes {
		host, digits, _ := net.SplitHostPort(listed.Address) // after an error, digits is no number
		port, err := strconv.Atoi(digits)
		if err == nil && len(listed.Replicas) == 1 {
			replica, replicaPort, _ := net.SplitHostPort(listed.Replicas[0])
			if replicaPort == digits && port >= firstPort && port <= lastPort {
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
