// Package production makes the files for `ringmain generate production`: a durable pool on three or more machines, each with a proxy
// and its servers. docs/production.md describes their use.
package production

import (
	"crypto/rand"
	"embed"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
)

// Setup is the files of all machines, in memory.
type Setup struct {
	Hosts []string
	Nodes []Node

	folders map[string]folder // by host
}

// folder has the files of a machine, by name.
type folder map[string]file

type file struct {
	text string
	mode fs.FileMode
}

// The modes of files.
const (
	secret     fs.FileMode = 0o600
	plain      fs.FileMode = 0o644
	executable fs.FileMode = 0o755
)

// The files that differ between machines.
const (
	configFile  = "config.yaml"
	serversFile = "servers.conf"
	machineFile = "machine" // "HOST in set-up ID", by which install.sh recognises a wrong folder
)

// sharedLine divides configFile into the part for one machine, and the part for all.
const sharedLine = "# From here on, the file is the same on all machines.\n"

//go:embed templates
var templates embed.FS

// New returns a set-up with new secrets, and a node for each host. All errors but a failure of the system's random numbers are about
// the arguments.
func New(hosts []string, o Options) (*Setup, error) {
	if err := checkHosts(hosts); err != nil {
		return nil, err
	}
	if len(hosts) < 3 {
		return nil, fmt.Errorf("name at least three hosts, not %d, so that a majority outlasts the failure of one", len(hosts))
	}
	if err := o.checkServer(); err != nil {
		return nil, err
	}
	memory, err := o.mebibytes()
	if err != nil {
		return nil, err
	}
	spread, err := o.spreadList()
	if err != nil {
		return nil, err
	}
	raftKey, err := newRaftKey()
	if err != nil {
		return nil, err
	}
	common := newPasswords()
	common["server.conf"] = file{render("server.conf",
		"@MEMORY@", strconv.Itoa(memory), "@BUFFER@", strconv.Itoa(memory/2), "@BACKLOG@", strconv.Itoa(memory/16)), plain}
	common["ringmain-server@.service"] = file{render("server.service", "@PROGRAM@", o.Server), plain}
	common["install.sh"] = file{render("install.sh"), executable}

	s := &Setup{Hosts: hosts, Nodes: addNodes(nil, nil, hosts), folders: map[string]folder{}}
	members, id := raftMembers(hosts), rand.Text()[:8]
	shared := render("shared.yaml", "@SPREAD@", spread) + nodeLines(s.Nodes)
	for _, host := range hosts {
		s.addMachine(host, id, members, common, listenersOf(host), shared)
		if slices.Contains(members, host) {
			maps.Copy(s.folders[host], raftKey)
		}
	}
	if o.KeepBackups != 0 {
		if err := s.KeepBackups(o.KeepBackups); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// IsMember reports whether the proxy on a host is a Raft member. Otherwise, it is a follower.
func (s *Setup) IsMember(host string) bool {
	_, has := s.folders[host]["raft.key"]
	return has
}

// listenersOf returns the beginning of a host's configFile.
func listenersOf(host string) string {
	return render("listeners.yaml", "@HOST@", host, "@CLIENTS@", quotedAddress(host, 6380), "@REPLICA@", quotedAddress(host, 6381),
		"@SENTINEL@", quotedAddress(host, 26379))
}

// addMachine gives a host a copy of the common files, and its own ones. listeners is the beginning of its configFile, and shared the
// text below sharedLine.
func (s *Setup) addMachine(host, id string, members []string, common folder, listeners, shared string) {
	topology := render("follower.yaml")
	if slices.Contains(members, host) {
		var addresses []string
		for _, member := range members {
			addresses = append(addresses, quotedAddress(member, raftPort))
		}
		topology = render("member.yaml", "@ADDRESS@", quotedAddress(host, raftPort), "@MEMBERS@", strings.Join(addresses, ", "), "@NAME@", raftName)
	}
	f := maps.Clone(common)
	f[configFile] = file{listeners + topology + sharedLine + shared, plain}
	f[serversFile] = s.serversOf(host)
	f[machineFile] = file{host + " in set-up " + id + "\n", plain}
	s.folders[host] = f
}

func (s *Setup) serversOf(host string) file {
	text := "# A drop-in for ringmain.service. It starts this machine's servers, which keep running when Ringmain stops.\n[Unit]\n"
	for _, port := range portsOn(host, s.Nodes) {
		text += fmt.Sprintf("Wants=ringmain-server@%d.service\nAfter=ringmain-server@%[1]d.service\n", port)
	}
	return file{text, plain}
}

// nodeLines returns the elements of a pool's nodes.
func nodeLines(nodes []Node) string {
	var lines strings.Builder
	for _, n := range nodes {
		fmt.Fprintf(&lines, "      - {name: %q, address: %s, replicas: [%s]}\n", n.Name, quotedAddress(n.Primary, n.Port), quotedAddress(n.Replica, n.Port))
	}
	return lines.String()
}

// quotedAddress returns host:port as a text in YAML.
func quotedAddress(host string, port int) string {
	return strconv.Quote(net.JoinHostPort(host, strconv.Itoa(port)))
}

// render returns a template with values in place of its @NAMES@. pairs has names and values in turn.
func render(template string, pairs ...string) string {
	text, err := templates.ReadFile("templates/" + template)
	if err != nil {
		panic(err) // the name is a constant
	}
	return strings.NewReplacer(pairs...).Replace(string(text))
}
