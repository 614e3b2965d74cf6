// Package production makes the files for `ringmain generate production`: a durable pool on three or more machines, each with a proxy
// and its servers. docs/machines.md describes their use.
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

// Setup is the files of all machines, in memory. After an error of a method, it must not be written. It is for one goroutine.
type Setup struct {
	Hosts []string
	// Nodes are those of the durable pool. They are only known after New and AddHosts.
	Nodes    []Node
	Progress Progress
	// Notes has sentences for the operator about what the methods have found.
	Notes []string

	folders map[string]folder // by host
	top     folder            // the files beside these folders, which no machine gets

	addsQuorum bool // see newQuorumFile
}

// folder has the files of a machine, by name.
type folder map[string]file

type file struct {
	text string
	mode fs.FileMode
}

func (f folder) has(name string) bool {
	_, exists := f[name]
	return exists
}

// secret returns the password in a file.
func (f file) secret() string { return strings.TrimRight(f.text, "\n") }

// The modes of files.
const (
	secret     fs.FileMode = 0o600
	plain      fs.FileMode = 0o644
	executable fs.FileMode = 0o755
)

// Installed is where a machine has the files of its folder, except for those of systemd.
const Installed = "/etc/ringmain/"

// The files in a machine's folder.
const (
	ConfigFile  = "config.yaml"
	ServersFile = "servers.conf" // a drop-in for ringmain.service
	MachineFile = "machine"      // "HOST in set-up ID", by which a machine recognises a wrong folder
	StepFile    = "step"         // how many steps the set-up has taken in all its changes; 0 if it is missing

	installScript  = "install.sh"
	serverUnit     = "ringmain-server@.service"
	serverSettings = "server.conf"
)

// The files beside the machines' folders.
const (
	ApplyScript = "apply.sh"
	changeFile  = ".change" // while a change is under way: the number of steps taken, and then its names, in a line each
	sumFile     = ".sum"    // the checksum of the machines' files after the latest step
	nextFolder  = ".next/"  // the files that further steps need
)

// mainPool is the path of the durable pool in ConfigFile.
const mainPool = "pools.main"

// sharedLine divides ConfigFile into the part for one machine, and the part for all.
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
	memory, err := mebibytes("--maxmemory", o.MaxMemory)
	if err != nil {
		return nil, err
	}
	spread, err := spreadList(o.Spread)
	if err != nil {
		return nil, err
	}
	forRaft, err := newRaftKey()
	if err != nil {
		return nil, err
	}
	common := newPasswords()
	common[serverSettings] = file{render(serverSettings, "@MEMORY@", strconv.Itoa(memory), "@BUFFERS@", strings.Join(bufferLines(memory), "\n")), plain}
	common[serverUnit] = file{render("server.service", "@PROGRAM@", o.Server), plain}
	common[installScript] = file{render(installScript), executable}

	s := &Setup{Hosts: hosts, Nodes: addNodes(nil, nil, hosts), folders: map[string]folder{}, top: folder{}}
	members, id := raftMembers(hosts), rand.Text()[:8]
	shared := render("shared.yaml", "@SPREAD@", spread) + nodeLines(s.Nodes, "      ")
	for _, host := range hosts {
		s.addMachine(host, id, members, common, listenersOf(host), shared)
		if slices.Contains(members, host) {
			maps.Copy(s.folders[host], forRaft)
		}
	}
	return s, s.addOptions(o)
}

// addOptions gives a new set-up the parts that not all have.
func (s *Setup) addOptions(o Options) (err error) {
	if o.KeepBackups != 0 {
		err = s.KeepBackups(o.KeepBackups)
	}
	if err == nil && (o.TLS || o.Certificates != "") {
		err = s.beginWithTLS(o.Certificates)
	}
	if err == nil && o.Cache != "" {
		err = s.SetCache(o.Cache)
	}
	if err == nil && o.Quorum != nil {
		err = s.AddPatterns(*o.Quorum)
	}
	if err == nil && o.MoveIn != "" {
		err = s.moveIn(o.MoveIn)
	}
	return err
}

// IsMember reports whether the proxy on a host is a Raft member. Otherwise, it is a follower.
func (s *Setup) IsMember(host string) bool { return s.folders[host].has(raftKey) }

func (s *Setup) members() []string {
	return slices.DeleteFunc(slices.Clone(s.Hosts), func(host string) bool { return !s.IsMember(host) })
}

func (s *Setup) notef(format string, args ...any) {
	s.Notes = append(s.Notes, fmt.Sprintf(format, args...))
}

// first returns the folder that stands for all, where these are the same.
func (s *Setup) first() folder { return s.folders[s.Hosts[0]] }

// listenersOf returns the section listeners of a host's ConfigFile.
func listenersOf(host string) string {
	return render("listeners.yaml", "@CLIENTS@", quotedAddress(host, clientPort), "@REPLICA@", quotedAddress(host, replicaPort),
		"@SENTINEL@", quotedAddress(host, sentinelPort))
}

// addMachine gives a host a copy of the common files, and its own ones. listeners is that section of its ConfigFile, and shared the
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
	title := "# Ringmain on " + host + ". All settings: `ringmain generate config full`.\n\n"
	f := maps.Clone(common)
	f[ConfigFile] = file{title + listeners + "\n" + topology + sharedLine + shared, plain}
	f[MachineFile] = file{host + " in set-up " + id + "\n", plain}
	s.folders[host] = f
	s.wantServers(host)
}

// wantServers makes a host start all its servers.
func (s *Setup) wantServers(host string) {
	f := s.folders[host]
	for _, port := range portsOn(host, s.Nodes) {
		f.want(serverUnit, port)
	}
	if f.has(cacheUnit) {
		f.want(cacheUnit, cacheServerPort)
	}
}

// nodeLines returns the elements of a pool's nodes.
func nodeLines(nodes []Node, indent string) string {
	var lines strings.Builder
	for _, n := range nodes {
		fmt.Fprintf(&lines, "%s- %s\n", indent, n.inYAML())
	}
	return lines.String()
}

func (n Node) inYAML() string {
	return fmt.Sprintf("{name: %q, address: %s, replicas: [%s]}", n.Name, quotedAddress(n.Primary, n.Port), quotedAddress(n.Replica, n.Port))
}

// quoted returns a text in YAML, in which nothing stands for a variable.
func quoted(text string) string { return strings.ReplaceAll(strconv.Quote(text), "${", "$${") }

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
