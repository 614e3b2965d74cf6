package simtest

import (
	"fmt"
	"slices"
	"time"
)

// machine has servers and at most one proxy, which fail together. Its faults last until they are repaired.
type machine struct {
	name    string
	servers []*groupServer
	proxy   *process // or nil
	state   machineState
	cut     map[*machine]bool // the links that drop all packets
	boots   []func()          // start the servers that have ended
}

type machineState string

const (
	machineRuns    machineState = "runs"
	machineCrashed machineState = "has crashed" // its processes have ended, and it refuses connections
	machineDead    machineState = "is dead"     // its processes have ended, and it sends no packet
	machineFrozen  machineState = "is frozen"   // its processes stand still
)

// persistence says what a server loads after its machine has failed.
type persistence int

const (
	fsyncAlways      persistence = iota // an append-only file with all writes
	fsyncEverySecond                    // an append-only file that lacks up to a second
	snapshotsOnly                       // a dump that lacks up to a second, but has its place in the replication stream
)

// place puts the primary of node i on machine i, its replicas on the next ones, and the proxies on the first ones. If the case has no number
// of machines, each process gets its own.
func (r *progressRun) place() {
	at := func(i int) *machine {
		if r.spread == 0 {
			i = len(r.machines)
		}
		for len(r.machines) <= i {
			r.machines = append(r.machines, &machine{name: fmt.Sprint("machine", len(r.machines)), state: machineRuns, cut: map[*machine]bool{}})
		}
		return r.machines[i]
	}
	for i, g := range r.listedGroups() {
		for k, s := range g.listed {
			m := at((i + k) % max(r.spread, 1))
			m.servers = append(m.servers, s)
			r.homes[s.Address()] = m
		}
	}
	for i, p := range slices.Backward(r.processes) { // members first
		m := at(len(r.processes) - 1 - i)
		m.proxy = p
		r.homes[p.host] = m
	}
}

func (r *progressRun) machineOf(s *groupServer) *machine { return r.homes[s.Address()] }

func (m *machine) hosts() []string {
	if m.proxy == nil {
		return addressesOf(m.servers)
	}
	return append(addressesOf(m.servers), m.proxy.host)
}

// reaches reports whether both machines run, and their link works.
func (m *machine) reaches(other *machine) bool {
	return m.state == machineRuns && other.state == machineRuns && !m.cut[other]
}

// strike gives a machine another state, unless its processes have ended already.
func (r *progressRun) strike(m *machine, state machineState) {
	if m.state == state || m.state == machineCrashed || m.state == machineDead {
		return
	}
	r.note("%s %s", m.name, state)
	m.state = state
	r.touch(m.servers...)
	r.rewire(m)
	if state == machineFrozen {
		for _, s := range m.servers {
			s.Loop.Pause()
		}
		if m.proxy != nil {
			hangProcess(m.proxy)
		}
		return
	}
	r.endProxy(m)
	for _, s := range m.servers {
		r.endServer(s, r.persistence == fsyncAlways)
	}
}

// endProxy ends the machine's proxy, if one runs.
func (r *progressRun) endProxy(m *machine) {
	if m.proxy == nil || !m.proxy.runs {
		return
	}
	m.proxy.kill()
	if !r.shared {
		r.forget()
	}
}

// endServer ends a server, if it runs. Unless it saves, it loses the writes since tendDisk has last saved them.
func (r *progressRun) endServer(s *groupServer, saves bool) {
	if s.down {
		return
	}
	data := s.saved
	if saves {
		data = s.Snapshot()
	}
	if r.persistence != snapshotsOnly {
		data = data.AppendOnly()
	}
	m := r.machineOf(s)
	m.boots = append(m.boots, r.crashTo(s, data, !saves))
}

// repair makes all processes of a machine run. It leaves its links and disks as they are.
func (r *progressRun) repair(m *machine) {
	if m.state == machineRuns && m.boots == nil && (m.proxy == nil || m.proxy.runs) {
		return
	}
	r.note("%s is repaired", m.name)
	m.state = machineRuns
	for _, boot := range m.boots {
		boot()
	}
	m.boots = nil
	for _, s := range m.servers {
		s.Loop.Resume()
	}
	if p := m.proxy; p != nil {
		for _, loop := range p.allLoops() {
			loop.Resume()
		}
		if !p.runs {
			startTimed(p)
		}
	}
	r.rewire(m)
}

// setCut cuts or repairs the link between two machines.
func (r *progressRun) setCut(a, b *machine, cut bool) {
	if a != b && a.cut[b] != cut {
		r.note("%s and %s are cut: %v", a.name, b.name, cut)
		a.cut[b], b.cut[a] = cut, cut
		r.touch(slices.Concat(a.servers, b.servers)...)
		r.rewire(a)
		r.rewire(b)
	}
}

// setDiskFull fills or frees the disk of a server.
func (r *progressRun) setDiskFull(s *groupServer, full bool) {
	if s.DiskFull != full {
		r.note("the disk of %s is full: %v", s.Address(), full)
		s.DiskFull = full
		r.touch(s)
	}
}

func (r *progressRun) touch(servers ...*groupServer) {
	for _, s := range servers {
		r.touched[s.group] = true
	}
}

// rewire adapts the network and the store to a change of a machine or its links. As with Raft, the members are the store, so each needs
// a majority of them.
func (r *progressRun) rewire(m *machine) {
	for _, other := range r.machines {
		cut := other != m && (m.cut[other] || m.state == machineDead || other.state == machineDead)
		for _, a := range m.hosts() {
			for _, b := range other.hosts() {
				r.w.Partition(a, b, cut)
				r.w.Partition(b, a, cut)
			}
		}
	}
	members := r.memberMachines()
	if slices.Contains(members, m) {
		r.memberChanged = r.w.Now()
	}
	for _, member := range members {
		member.proxy.storeCuts = 0
		if 2*howMany(members, member.reaches) <= len(members) {
			member.proxy.storeCuts = 1
		}
	}
}

// memberMachines returns the machines of the proxies that can decide.
func (r *progressRun) memberMachines() []*machine {
	return slices.DeleteFunc(slices.Clone(r.machines), func(m *machine) bool { return m.proxy == nil || r.shared && !m.proxy.member })
}

// tendDisk saves a server's data from now on, at least once a second. A replica with a full disk exits instead, as in Redis.
func (r *progressRun) tendDisk(s *groupServer) {
	switch {
	case s.down || r.machineOf(s).state != machineRuns:
	case !s.DiskFull:
		s.saved = s.Snapshot()
	case s.Linked():
		r.note("%s exits, because its disk is full", s.Address())
		r.endServer(s, true)
	}
	r.chaos.After(r.between(0, time.Second), func() { r.tendDisk(s) })
}

// howMany returns the number of elements that meet a condition.
func howMany[T any](list []T, meets func(T) bool) (n int) {
	for _, element := range list {
		if meets(element) {
			n++
		}
	}
	return n
}
