package local

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/command"
)

// Records has the slow log, the latency log, and the settings that CONFIG SET can change. All event
// loops share it, and any goroutine may use it.
type Records struct {
	// threshold is in nanoseconds. Commands that take less time are added neither to the slow log nor to the latency
	// log.
	threshold atomic.Int64

	mu       sync.Mutex
	idle     time.Duration   // how long clients may be idle; idleSeconds has the same time in whole seconds
	settings [settings]int64 // the value of each changeableSetting
	// connections, rejected and commands are the totals at the time of the last CONFIG RESETSTAT. INFO subtracts them from
	// the current totals.
	connections, rejected int64
	commands              uint64
	slow                  slowLog
	latency               latencyLog
}

// changeableSetting is a setting that clients can change with CONFIG SET.
type changeableSetting int

const (
	idleSeconds   changeableSetting = iota // the time limit for idle clients; 0: no limit
	slowMicros                             // the threshold of the slow log; negative: no slow log
	slowEntries                            // the maximum length of the slow log
	latencyMillis                          // the threshold of the latency log; 0: no latency log
	settings                               // the number of settings
)

// changeable has the settings that CONFIG SET can change, and the minimum and maximum of their values. The keys are the
// names that clients use.
var changeable = map[string]struct {
	changeableSetting
	least, most int64
}{
	"timeout":                   {idleSeconds, 0, math.MaxInt32},
	"slowlog-log-slower-than":   {slowMicros, -1, math.MaxInt64},
	"slowlog-max-len":           {slowEntries, 0, MaxSlowEntries},
	"latency-monitor-threshold": {latencyMillis, 0, math.MaxInt64},
}

// MaxSlowEntries limits the slow log. An entry takes about 300 bytes, and up to 2 KiB with many
// short arguments.
const MaxSlowEntries = 10_000

// NewRecords returns empty logs. idle is how long clients may be idle; 0 means forever. The slow log keeps the latest
// commands that took at least threshold. entries is the maximum length of the slow log.
func NewRecords(idle, threshold time.Duration, entries int) *Records {
	r := &Records{idle: idle}
	r.settings = [settings]int64{int64(idle / time.Second), threshold.Microseconds(), int64(entries), 0}
	r.updateThreshold()
	return r
}

// updateThreshold updates r.threshold after a change of the settings. mu must be held.
func (r *Records) updateThreshold() {
	least := int64(math.MaxInt64)
	if micros := r.settings[slowMicros]; micros >= 0 && r.settings[slowEntries] > 0 {
		least = min(micros, math.MaxInt64/1000) * 1000 // min prevents an overflow
	}
	if ms := r.settings[latencyMillis]; ms > 0 {
		least = min(least, min(ms, math.MaxInt64/1_000_000)*1_000_000)
	}
	r.threshold.Store(least)
}

// ShouldLog reports whether a command must be passed to Log. took is how long the command has taken.
func (r *Records) ShouldLog(took time.Duration) bool { return int64(took) >= r.threshold.Load() }

// ClientIdle returns how long a client may be idle; 0 means forever.
func (r *Records) ClientIdle() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.idle
}

// Execution describes a completed command.
type Execution struct {
	Command *command.Command
	Args    [][]byte // shortened, and without secrets
	// Ended is when the reply was complete. Took is the time from the start of the execution until Ended.
	Ended        time.Time
	Took         time.Duration
	Client, Name string // the client's address, and its name from CLIENT SETNAME
	Delays
}

// Delays say why a command was slow.
type Delays struct {
	// Server is the name of the server that replied last, or "" if Ringmain itself has answered.
	Server string
	// Queued is how long the command waited while this server was busy with earlier requests on the same connection.
	// Served is the time from the end of this wait until the server's reply was complete.
	Queued, Served time.Duration
	// Unread is how many bytes of earlier replies the client had not read yet.
	Unread int
}

// Log adds a command to the slow log, to the latency log or to both, if the command has taken long enough. Each log has
// its own threshold. The result slow says whether the command is now in the slow log.
func (r *Records) Log(e *Execution) (slow bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if micros := r.settings[slowMicros]; micros >= 0 && e.Took.Microseconds() >= micros && e.Command.Flags&command.SkipSlowlog == 0 {
		r.slow.add(e, int(r.settings[slowEntries]))
		slow = r.settings[slowEntries] > 0
	}
	if ms := r.settings[latencyMillis]; ms > 0 && e.Took.Milliseconds() >= ms {
		event := "command"
		if e.Command.Flags&command.Fast != 0 {
			event = "fast-command"
		}
		r.latency.record(event, e.Ended, e.Took.Milliseconds())
	}
	return slow
}

// SetClientIdle changes how long a client may be idle; 0 means forever.
func (r *Records) SetClientIdle(idle time.Duration) {
	r.set(map[changeableSetting]int64{idleSeconds: int64(idle / time.Second)})
	r.mu.Lock()
	defer r.mu.Unlock()
	r.idle = idle
}

// SetSlowLog changes the threshold and the maximum length of the slow log.
func (r *Records) SetSlowLog(threshold time.Duration, entries int) {
	r.set(map[changeableSetting]int64{slowMicros: threshold.Microseconds(), slowEntries: int64(entries)})
}

func (r *Records) get(s changeableSetting) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.settings[s]
}

// set changes several settings at once.
func (r *Records) set(values map[changeableSetting]int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for s, value := range values {
		r.settings[s] = value
		if s == idleSeconds {
			r.idle = time.Duration(value) * time.Second
		}
	}
	r.slow.trim(int(r.settings[slowEntries]))
	r.updateThreshold()
}

// sinceReset returns the numbers since the last CONFIG RESETSTAT. The parameters are the totals since the start of the
// process.
func (r *Records) sinceReset(connections int64, commands uint64, rejected int64) (int64, uint64, int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return connections - r.connections, commands - r.commands, rejected - r.rejected
}

func (a *Answers) rejected() int64 {
	if a.Rejected == nil {
		return 0
	}
	return a.Rejected()
}

// ResetStat resets the numbers of connections and commands that INFO shows.
func (a *Answers) ResetStat() {
	connections, commands, rejected := a.Connections(), a.Commands(), a.rejected()
	a.Records.mu.Lock()
	defer a.Records.mu.Unlock()
	a.Records.connections, a.Records.commands, a.Records.rejected = connections, commands, rejected
}
