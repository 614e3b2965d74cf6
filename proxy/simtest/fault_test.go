package simtest

import "time"

// injectFaults schedules faults for the next d. Each is undone after at most three request timeouts.
func (s *scene) injectFaults(d time.Duration, faults int) {
	for range faults {
		host := s.servers[s.w.Rand().IntN(len(s.servers))]
		kind := s.w.Rand().IntN(9)
		at, lasts := s.between(0, d), s.between(time.Millisecond, 3*requestTimeout)
		s.chaos.After(at, func() { s.fault(kind, host, lasts) })
	}
}

// Kinds of faults.
const (
	losesReply     = 4 // a connection breaks while a reply is on its way
	delaysCommands = 5 // the network from the proxy to a server is interrupted
	delaysReplies  = 6 // the network from a server to the proxy is interrupted
)

// fault causes a fault of one of nine kinds. lasts is the duration of the fault.
func (s *scene) fault(kind int, host *server, lasts time.Duration) {
	after := func(f func()) { s.chaos.After(lasts, f) }
	loop := s.loops[s.w.Rand().IntN(len(s.loops))]
	switch kind {
	case 0:
		s.crash(host, lasts)
	case 1: // the server dies before it executes its next command
		host.before = func() { s.crash(host, lasts) }
	case 2: // the server dies after it has executed a command, before it replies
		host.after = func() { s.crash(host, lasts) }
	case 3:
		s.w.ResetOne(proxyHost, host.Loop.Host())
	case losesReply:
		host.after = func() {
			s.chaos.After(s.between(0, time.Millisecond), func() { s.w.ResetOne(proxyHost, host.Loop.Host()) })
		}
	case delaysCommands:
		s.w.Partition(proxyHost, host.Loop.Host(), true)
		after(func() { s.w.Partition(proxyHost, host.Loop.Host(), false) })
	case delaysReplies:
		s.w.Partition(host.Loop.Host(), proxyHost, true)
		after(func() { s.w.Partition(host.Loop.Host(), proxyHost, false) })
	case 7:
		host.Loop.Pause()
		after(host.Loop.Resume)
	case 8:
		s.w.ResetOne(clientHost, loop.Host())
	}
}

// crash kills a server, which restarts with its data after a while.
func (s *scene) crash(host *server, down time.Duration) {
	host.Crash()
	s.chaos.After(down, func() { host.Restart(host.Snapshot()) })
}
