package config

import (
	"cmp"
	"fmt"
	"slices"
)

// raftStore is the value of topology.store if the proxies store their common decisions on their own disks.
const raftStore = "raft"

// Raft is for a store that proxies run themselves, without another program. The proxies that run it are its members. Each
// member writes the store to its own disk, and a majority of the members must be up.
type Raft struct {
	// Address is the host:port at which the other members reach this proxy. It must be one of
	// Members. Unless it is a loopback address, it needs Secure, or `plain_raft` in `accept`. Without Address and Members, this proxy is the
	// only member, and opens no port.
	Address string `yaml:"address" reload:"section"`
	// Listen is the host:port on which this proxy listens for the other members. If empty, it listens on Address. In a
	// container, set Listen to 0.0.0.0:7390, because a container may not be able to look up its own name while it
	// starts.
	Listen string `yaml:"listen" reload:"section"`
	// Members are the addresses of all members, including this proxy: 1, 3 or 5. All members must have the same list,
	// written in the same way.
	Members []string `yaml:"members" reload:"section"`
	// Data is the folder for this member's data. Each member needs a folder of its own. If the folder does not exist,
	// Ringmain creates it. A relative path begins at the working directory.
	Data string `yaml:"data" reload:"section"`
	// Secure is the encryption of the connections between the members. They check each other's certificates, so
	// cert_file, key_file and ca_file are required.
	Secure PoolTLS `yaml:"tls" reload:"section"`
}

// InRaft reports whether the proxies store their common decisions on their own disks, with Raft.
func (t *Topology) InRaft() bool { return t.Store == raftStore }

// raft checks topology.raft.
func (v *validator) raft(t *Topology) {
	const path = "topology.raft"
	r := &t.Raft
	given := r.Address != "" || r.Listen != "" || len(r.Members) > 0 || r.Data != "" || r.Secure.On
	switch {
	case given && !t.InRaft():
		v.problem(path, "is only allowed with topology.store: raft")
		return
	case !given && t.InRaft():
		v.problem(path, "is required with topology.store: raft: give data, and for several members also address and members")
		return
	case !given:
		return
	}
	if r.Address != "" || r.Listen != "" || len(r.Members) > 0 {
		v.raftMembers(r.Members)
		if !slices.Contains(r.Members, r.Address) {
			v.problem(path+".address", "must be this proxy's own address, written as in members, is %q", clip(r.Address))
		}
	}
	if r.Listen != "" {
		v.raftListen(r.Listen)
	}
	if r.Data == "" {
		v.problem(path+".data", "is required: a folder on a disk of this machine, such as /var/lib/ringmain/raft")
	}
	v.serverTLS(path+".tls", &r.Secure, false, -1)
	if s := &r.Secure; s.On && (s.CertFile == "" || s.KeyFile == "" || s.CAFile == "") {
		v.problem(path+".tls", "must have cert_file, key_file and ca_file: the members check each other's certificates")
	}
}

// raftMembers checks topology.raft.members.
func (v *validator) raftMembers(members []string) {
	const path = "topology.raft.members"
	if n := len(members); n != 1 && n != 3 && n != 5 {
		v.problem(path, "must be the addresses of 1, 3 or 5 proxies, such as [10.0.0.1:7390, 10.0.0.2:7390, 10.0.0.3:7390], are %d", n)
	}
	first := map[string]int{} // index by address
	for i, member := range members {
		at := fmt.Sprintf("%s[%d]", path, i)
		if isUnix(member) {
			v.problem(at, "must be host:port: members do not connect through Unix sockets")
			continue
		}
		v.serverAddress(at, member)
		if a, err := splitAddress(member); err == nil {
			if k, twice := first[a.String()]; twice {
				v.problem(at, "is the same as members[%d]", k)
			}
			first[a.String()] = i
		}
	}
}

// raftListen checks topology.raft.listen.
func (v *validator) raftListen(text string) {
	const path = "topology.raft.listen"
	switch a, err := splitAddress(text); {
	case err != nil:
		v.problem(path, "%v", err)
	case a.path != "" || a.port == 0:
		v.problem(path, "must be host:port with a port from 1 to 65535, such as 0.0.0.0:7390, is %q", clip(text))
	}
}

// ListenAddress returns the address on which this member listens for the other members.
func (r *Raft) ListenAddress() string { return cmp.Or(r.Listen, r.Address) }

// exposedRaft returns the address on which this member listens without TLS, with its path, if other machines may reach it.
func (t *Topology) exposedRaft() (path, address string, isExposed bool) {
	path, address = "topology.raft.address", t.Raft.ListenAddress()
	if t.Raft.Listen != "" {
		path = "topology.raft.listen"
	}
	a, err := splitAddress(address)
	return path, address, err == nil && t.InRaft() && !t.Raft.Secure.On && !a.local()
}

// raftWarnings adds a warning if other machines than the members may be able to connect to the port for Raft.
func (v *validator) raftWarnings(c *Config) {
	if path, address, isExposed := c.Topology.exposedRaft(); isExposed && c.Accepts(PlainRaft) {
		v.problem(path, "whoever can connect to %s can change where keys are served: set tls, or let only the members connect", clip(address))
	}
}
