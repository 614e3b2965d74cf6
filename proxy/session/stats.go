package session

import (
	"bytes"
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/internal/servererr"
	"ringmain/proxy/local"
)

// Stats has what a loop has counted since its start, and its current state.
type Stats struct {
	metric.Clients
	Near metric.Near
	// Connected is the number of clients.
	Connected int
	// Commands has the counters of each command family, in the order of Families.
	Commands []metric.Commands
	// Servers has the servers in the order of Config.Backends.
	Servers []ServerStats
}

// ServerStats describes a server as one loop sees it.
type ServerStats struct {
	metric.Server
	// Down is true while the server is known to be down. Commands for the server then fail at once.
	Down bool
	// InFlight is the number of pending requests. Queued is how many bytes of requests the kernel has not accepted yet.
	InFlight, Queued int
	// Dedicated is how many dedicated connections to the server are in use.
	Dedicated int
	// Waits has the commands that have waited for the server for long.
	Waits metric.Waits
}

// Families returns the names of the command families that are counted separately: the groups of the
// command table, followed by "unknown".
func Families() []string { return append(command.Families(), "unknown") }

// families maps the commandIndex of each command to the index of its family in Families.
var families = func() []uint8 {
	list := make([]uint8, command.Len()+1)
	list[command.Len()] = uint8(len(command.Families()))
	for cmd := range command.All() {
		list[cmd.ID()] = uint8(cmd.Family())
		for sub := range cmd.Subcommands() {
			list[sub.ID()] = uint8(sub.Family())
		}
	}
	return list
}()

// Stats returns a copy of the loop's statistics, without the numbers of late reads.
func (l *Loop) Stats() Stats {
	stats := l.stats
	stats.Connected = len(l.sessions)
	stats.Near = l.formerNear
	if l.NearLoop != nil {
		current := l.NearLoop.Stats()
		stats.Near.Add(&current)
	}
	stats.Commands = slices.Clone(l.stats.Commands)
	stats.Servers = make([]ServerStats, 0, len(l.Servers.Servers()))
	for _, n := range l.Servers.Servers() {
		stats.Servers = append(stats.Servers, serverStats(n))
	}
	l.addWaits(stats.Servers)
	return stats
}

func serverStats(n *backend.Server) ServerStats {
	dedicated, _ := n.DedicatedCount()
	return ServerStats{Server: n.Stats(), Down: n.Down(), InFlight: n.InFlight(), Queued: n.Queued(), Dedicated: dedicated, Waits: n.Waits()}
}

// isFailure reports whether a reply is an error. It only needs the beginning of the reply.
func isFailure(reply []byte) bool { return len(reply) > 0 && (reply[0] == '-' || reply[0] == '!') }

// resultOf returns the result that the statistics count for a reply. It only needs the beginning of the reply.
func resultOf(reply []byte) metric.Result {
	switch {
	case !isFailure(reply):
		return metric.ResultOK
	case servererr.OfReply(reply) == servererr.ClusterDown:
		return metric.ResultClusterDown
	case bytes.HasPrefix(reply, []byte("-UNCERTAIN ")):
		return metric.ResultUncertain
	}
	return metric.ResultError
}

// commandIndex returns the index of a command in counts.Commands, families and Loop.families. All commands that are not
// in the command table share the last index.
func commandIndex(cmd *command.Command) uint16 {
	if cmd == nil {
		return uint16(command.Len())
	}
	return uint16(cmd.ID())
}

// countReply counts a command that was executed, when its reply is complete. spent is how long the command took.
func (l *Loop) countReply(index uint16, result metric.Result, spent time.Duration) {
	n := &l.counts.Commands[index]
	n.Calls++
	n.Spent += spent
	if result != metric.ResultOK {
		n.Failed++
	}
}

// countAnswer counts a command that Ringmain itself has answered at once. If the answer is an error, and the command is
// one that servers execute, the command counts as rejected.
func (l *Loop) countAnswer(index uint16, cmd *command.Command, result metric.Result) {
	n := &l.counts.Commands[index]
	switch {
	case result == metric.ResultOK:
		n.Calls++
	case cmd != nil && (cmd.Policy == command.Local || cmd.Policy == command.AllLoops):
		n.Calls++
		n.Failed++
	default:
		n.Rejected++
	}
}

// maxErrorWord is the maximum length of an error's first word, in bytes. If the first word is longer, the error is not
// counted.
const maxErrorWord = 32

// countError counts an error by its first word. reply is the beginning of the error reply.
func (l *Loop) countError(reply []byte) {
	if word := errorWord(reply); word != nil {
		l.counts.CountError(word)
	}
}

// errorWord returns the first word of an error reply, or nil if this word is too long. It only needs the beginning of
// the reply.
func errorWord(reply []byte) []byte {
	word := reply[1:]
	if reply[0] == '!' { // in this kind of reply, the length of the error comes first
		_, word, _ = bytes.Cut(reply, []byte("\r\n"))
	}
	if end := bytes.IndexAny(word, " \r\n"); end > 0 && end <= maxErrorWord {
		return word[:end]
	}
	return nil
}

// InfoCounts returns what this loop has counted for INFO since the last CONFIG RESETSTAT.
func (l *Loop) InfoCounts() *local.Counts {
	counts := l.counts.Clone()
	counts.Received, counts.Sent = l.stats.Received-l.reset.Received, l.stats.Sent-l.reset.Sent
	for _, s := range l.sessions {
		if s.waits.has(inBlockingCommand | inClientPause) {
			counts.Blocked++
		}
		if s.tracker != nil {
			counts.Tracking++
		}
	}
	return counts
}

// ResetStat executes CONFIG RESETSTAT. It resets the numbers that INFO shows, but not the metrics.
func (s *Session) ResetStat() (done bool) {
	return QueryLoops(s, func(l *Loop) struct{} {
		l.counts = local.Counts{Commands: make([]local.CommandCount, command.Len()+1)}
		l.reset.Received, l.reset.Sent = l.stats.Received, l.stats.Sent
		return struct{}{}
	}, func(seq uint64, _ []struct{}, lost bool) {
		reply := ReplyOK
		if lost {
			reply = []byte(ErrLoopQuery)
		}
		s.Loop.Local.ResetStat()
		s.Reply(seq, reply, true)
	})
}
