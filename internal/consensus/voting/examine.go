package voting

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/servererr"
	"ringmain/internal/serverinfo"
	"ringmain/resp"
)

// facts are what an examination has found out about a server.
type facts struct {
	runID  string
	uptime time.Duration
	role   string
	memory struct{ limit, policy string }
	// If the process was promoted from replica to master, promotion is the replication offset at that time. If the
	// process never was a replica, promotion is "-1".
	promotion string
	cluster   bool
	// rewriting is set while the append-only file is being rewritten.
	rewriting bool
	// hasDroppedWrites is set if the process has refused writes from its own append-only file.
	hasDroppedWrites bool
	// config has the server's values for some configuration parameters. The variable `wanted` lists these parameters.
	config map[string]string
	// identity and settings are the values of IdentityKey and SettingsKey, or nil if these keys do not exist. quarantine
	// is the remaining TTL of QuarantineKey, or negative if this key does not exist.
	identity, settings *string
	quarantine         time.Duration
	// terms, seats, repairs and dissenter are the values of TermsKey, SeatsKey, RepairsKey and DissentKey, or "".
	terms, seats, repairs, dissenter string
	// repairedBy is the number in FloorKey.
	repairedBy      int
	firstQuarantine bool
	usage           Usage
	// former is the value of formerKey, or "". formerLeft is its remaining time.
	former     string
	formerLeft time.Duration
	// restoring is set if the server has the work of a Restoration, but no identity yet.
	restoring bool
	// begunBy has the values of initKey and unfinishedRepairKey, or "": the quorums whose unfinished work the server has.
	begunBy [2]string
}

// stateRequest reads the keys of which facts has the values.
var stateRequest = []string{"MGET", IdentityKey, SettingsKey, TermsKey, SeatsKey, DissentKey, QuarantineKey, initKey, restoreKey, formerKey,
	RepairsKey, FloorKey, unfinishedRepairKey}

// setState takes the reply to stateRequest.
func (f *facts) setState(values []*string) error {
	if len(values) != len(stateRequest)-1 {
		return errShape
	}
	f.identity, f.settings = values[0], values[1]
	f.terms, f.seats, f.dissenter = orEmpty(values[2]), orEmpty(values[3]), orEmpty(values[4])
	f.firstQuarantine = orEmpty(values[5]) == firstQuarantine
	f.restoring = f.identity == nil && values[6] != nil && values[7] != nil
	f.former = orEmpty(values[8])
	f.repairs, f.repairedBy = orEmpty(values[9]), repairNumber(orEmpty(values[10]))
	f.begunBy = [2]string{orEmpty(values[6]), orEmpty(values[11])}
	return nil
}

func (f *facts) stored() stored {
	return stored{orEmpty(f.identity), orEmpty(f.settings), f.terms, f.seats, f.repairs}
}

func orEmpty(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}

// wanted is the configuration that makes a server persist every acknowledged write.
var wanted = []struct{ name, value string }{
	{"appendonly", "yes"}, {"appendfsync", "always"}, {"no-appendfsync-on-rewrite", "no"},
}

// noConfig is the problem of a server that has renamed CONFIG, denies it, or hides the parameters in wanted.
const noConfig = "does not allow CONFIG GET, without which Ringmain cannot check that it saves each write (appendfsync always)"

// NoConfigAdvice is the clause that says what to do about a server without CONFIG GET.
const NoConfigAdvice = "allow that command (+config|get, and no rename-command). If your servers are hosted, keep them for the pool, and run " +
	"three small ones of your own for the quorum. For locks alone, a quorum with persistence: none in a file needs no CONFIG"

// ErrNoConfig is the error of Inspect for such a server. Its text lacks the subject.
var ErrNoConfig = errors.New(noConfig + ": " + NoConfigAdvice)

func isEmptyArray(reply []byte) bool { return string(reply) == "*0\r\n" }

// examination checks whether a server may take part in the quorum. The first answer identifies the server's process.
// The Link makes sure that all later answers come from the same process.
type examination struct {
	s       *server
	epoch   uint64 // server.epoch of the process that is examined
	facts   facts
	awaited int    // number of answers that have not arrived yet
	failure string // why the examination has failed, or ""
	// deniesConfig is set if the failure is noConfig.
	deniesConfig bool
}

// examine starts an examination. Until it ends, the result of the previous examination stays valid. If an examination is
// already in progress, another one follows it.
func (s *server) examine() {
	if s.examining {
		s.examineAgain = true
		return
	}
	s.examining, s.examineAgain, s.beatsSinceExamination = true, false, 0
	e := &examination{s: s, epoch: s.epoch}
	asked := s.wallTime()
	e.ask(func(reply []byte) error {
		if err := e.facts.readInfo(reply); err != nil {
			return err
		}
		info, _ := resp.Bulk(reply)
		e.facts.usage.ClockError = serverinfo.Info(info).ClockError(asked, s.wallTime())
		e.askRest()
		return nil
	}, "INFO")
}

// ask sends a command, and passes the reply to parse. If there is no valid reply, the examination fails.
func (e *examination) ask(parse func(reply []byte) error, args ...string) {
	e.awaited++
	e.s.q.send(e.s.index, func(reply []byte, failed string) {
		if e.failure == "" {
			e.failure = failed
		}
		if e.failure == "" {
			if text, isError := resp.ErrorText(reply); args[0] == "CONFIG" && (isError && servererr.IsUnsupported(string(text)) || isEmptyArray(reply)) {
				e.failure, e.deniesConfig = noConfig, true
			} else if isError {
				e.failure = fmt.Sprintf("refuses %s: %s", args[0], text)
			} else if err := parse(reply); err != nil {
				e.failure = fmt.Sprintf("sent an unexpected answer to %s: %v", args[0], err)
			}
		}
		if e.awaited--; e.awaited == 0 {
			e.end()
		}
	}, args...)
}

// askRest continues the examination after INFO has identified the server's process. It asks this process for its
// configuration, its identity, and the remaining time of its quarantine.
func (e *examination) askRest() {
	s := e.s
	if e.epoch != s.epoch {
		return
	}
	if s.runID != e.facts.runID {
		s.forget()
		s.runID, s.newProcess, s.uptime = e.facts.runID, true, e.facts.uptime
		e.epoch = s.epoch
		s.q.Link.Expect(s.index, s.runID)
	}
	if s.q.Persistence == FsyncAlways {
		e.facts.config = map[string]string{}
		for _, w := range wanted {
			e.ask(e.facts.readConfig, "CONFIG", "GET", w.name)
		}
		s.askIdleTimeout()
	}
	e.ask(func(reply []byte) error {
		err := e.facts.readState(reply)
		if e.facts.former != "" {
			e.ask(readTTL(&e.facts.formerLeft), "PTTL", formerKey)
		}
		return err
	}, stateRequest...)
	e.ask(readTTL(&e.facts.quarantine), "PTTL", QuarantineKey)
}

// askIdleTimeout calls Settings.LearnIdleTimeout if the server tells. The examination does not depend on it.
func (s *server) askIdleTimeout() {
	if s.q.LearnIdleTimeout == nil {
		return
	}
	s.q.send(s.index, func(reply []byte, failed string) {
		f := facts{config: map[string]string{}}
		if failed != "" || f.readConfig(reply) != nil {
			return
		}
		if seconds, err := strconv.ParseUint(f.config["timeout"], 10, 31); err == nil {
			s.q.LearnIdleTimeout(s.index, time.Duration(seconds)*time.Second)
		}
	}, "CONFIG", "GET", "timeout")
}

// end ends the examination. It is called when there is an answer or an error for each request.
func (e *examination) end() {
	s := e.s
	s.examining, s.deniesConfig = false, e.deniesConfig
	switch {
	case s.q.ended:
		return
	case e.epoch != s.epoch: // the server's process has changed during the examination
		s.examineAgain = true
	case e.failure != "":
		s.lastError = e.failure
		if s.problem == notExamined || s.problem == "" && !s.examined { // there is no result of an earlier examination
			s.beatsSinceExamination = examineEvery // the next call of beat tries again
		}
	default:
		s.past.note(&e.facts)
		s.noteUsage(e.facts.usage)
		s.conclude(&e.facts)
	}
	if s.examineAgain {
		s.examine()
	}
	s.logState()
}

// conclude decides from the facts what the server may do.
func (s *server) conclude(f *facts) {
	q := s.q
	s.lastError, s.restoring = "", f.restoring
	isStranger := s.isStranger(f)
	if s.newProcess {
		if q.Persistence == FsyncAlways && f.identity != nil {
			id, _ := ParseIdentity(*f.identity)
			s.revoked.processStarted(id, f.config["appendonly"] == "yes")
		}
		s.firstExamination(isStranger || f.configProblem(q.Persistence) == "")
		if f.hasDroppedWrites {
			s.quarantine(s.uptime, droppedWrites)
		}
		s.promotion = "-1"
	}
	if f.promotion != s.promotion && !isStranger {
		s.promotion = f.promotion
		s.quarantine(0, "was a replica and may lack locks")
	}
	if f.quarantine > 0 {
		s.storedQuarantineEnd = s.now() + f.quarantine
	} else {
		s.storedQuarantineEnd = 0
	}
	s.configProblem = f.configProblem(q.Persistence)
	s.problem, s.otherConfig = s.configProblem, false
	switch {
	case s.problem != "":
		s.hasFile = false
		return
	case !s.hasFile && f.rewriting && q.Persistence == FsyncAlways:
		s.problem = firstFile
		return
	}
	s.hasFile = true
	s.concludeIdentity(f)
	if f.former != "" {
		s.noteFormer(parseFormer(f.former), f.formerLeft)
	}
	q.findSetName()
	q.reviewSeats()
	q.reviewClaim()
	s.publish(f)
	s.spreadRepairs()
}

// isStranger reports whether a persistent quorum's server lacks the identity that its seat has had. Its settings or a promotion then need no
// quarantine, which would only delay the right server: if it ever votes, it has a new identity, and so a later quarantine.
func (s *server) isStranger(f *facts) bool {
	id, _ := ParseIdentity(orEmpty(f.identity))
	return s.q.Persistence == FsyncAlways && s.lastIdentity != (Identity{}) && !id.continues(s.lastIdentity)
}

// concludeIdentity checks the identity of the server. It is only called if the server's configuration is suitable. If
// the server has no identity and the quorum initialises itself, the server gets one.
func (s *server) concludeIdentity(f *facts) {
	q := s.q
	found := f.stored()
	// The server's own list and settings are good enough here, because reviewSeats and use compare them with those of this proxy.
	id, _ := ParseIdentity(found.identity)
	id, s.problem, s.otherConfig = f.identityProblem(s.index, id.Nodes, cmp.Or(found.settings, q.Hash), q.initialisesItself())
	if s.problem == noIdentity && q.initialisesItself() && f.settings != nil && found.settings != q.Hash {
		s.problem, s.otherConfig = otherSettings, true
	}
	if s.problem == "" && q.Persistence == FsyncAlways {
		s.problem = s.revoked.check(id)
	}
	if s.problem == "" && !s.use(id, found) {
		s.problem, s.otherConfig = otherSettings, true
	}
	switch {
	case s.problem == noIdentity && q.initialisesItself() && !q.isOutvoted():
		s.initialise()
	case s.problem != "":
		s.identity, s.expected, s.seats = Identity{}, "", seats{}
		if s.problem == noIdentity && s.unknownData {
			s.problem = hasData
		}
	case q.set != "" && !s.isInQuorum(): // it never counts, and the seat's own server may return
	default:
		if s.lastIdentity != (Identity{}) && !id.continues(s.lastIdentity) {
			s.quarantine(0, "has a new identity")
		}
		s.lastIdentity, s.repairedBy = id, f.repairedBy
	}
}

// When somebody turns on appendonly, the server persists nothing until it has written its first append-only file.
// firstFile is the problem of a server that is writing an append-only file, and has possibly never had a complete one.
const firstFile = "is writing its append-only file, perhaps for the first time, so it may not persist acknowledged writes yet"

// droppedWrites is a reason for a quarantine. Redis 7.0 replays each script with several writes, and so each lock, as the user default.
const droppedWrites = "has refused writes from its append-only file: in its ACL, give the user default `~* +@all`, even if that is off"

// firstExamination is called when a new process of the server has been examined for the first time. If the server does
// not persist every write, it may have lost locks when it was restarted. In this case, firstExamination puts it into
// quarantine. suitable is true if the configuration of the Redis server itself is suitable for the quorum.
func (s *server) firstExamination(suitable bool) {
	q := s.q
	first := !s.examined
	s.newProcess, s.examined = false, true
	switch {
	case q.Persistence == FsyncAlways && suitable:
	case first:
		s.quarantine(s.uptime, "was started recently and may have lost locks")
	default:
		s.quarantine(0, "was restarted and may have lost locks")
	}
}

// identityProblem checks whether a server stores the expected identity and the expected settings. nodes and hash are
// the same as Nodes and Hash in Settings. initialisesItself is true if the quorum needs no `ringmain quorum init`.
// problem is the reason why the server must not take part in the quorum, or "". otherConfig is true if the server
// belongs to another quorum, or if its settings differ from those of this proxy.
func (f *facts) identityProblem(server int, nodes, hash string, initialisesItself bool) (id Identity, problem string, otherConfig bool) {
	if f.identity == nil {
		if initialisesItself && f.settings != nil && *f.settings != hash {
			return id, otherSettings, true
		}
		return id, noIdentity, false
	}
	id, ok := ParseIdentity(*f.identity)
	switch {
	case !ok:
		return id, "has an invalid identity", true
	case id.Nodes != nodes:
		return id, otherServers, true
	case id.Index != server:
		return id, fmt.Sprintf("is server %d of its quorum, but server %d in this proxy's configuration", id.Index+1, server+1), true
	case initialisesItself && id.Set != nodes:
		return id, "belongs to a quorum with persistence: fsync_always, unlike this proxy's configuration", true
	case !initialisesItself && id.Set == id.Nodes:
		return id, "belongs to a quorum with persistence: none, unlike this proxy's configuration", true
	case f.settings == nil:
		return id, "has an incomplete identity: its settings are missing", false
	case *f.settings != hash:
		return id, otherSettings, true
	}
	return id, "", false
}

const otherSettings = "has the settings of other proxies: locks and counters of this quorum are configured differently there"

// configProblem returns why the configuration of the Redis server itself is unsuitable for a quorum, or "".
func (f *facts) configProblem(p Persistence) string {
	if p == Embedded {
		return ""
	}
	switch {
	case f.role != "master":
		return "is a replica"
	case f.cluster:
		return "is a node of a Redis Cluster"
	case f.memory.limit != "0" && f.memory.policy != "noeviction":
		return "may evict keys: maxmemory-policy is " + strconv.Quote(f.memory.policy)
	case p != FsyncAlways:
		return ""
	case f.promotion != "-1":
		return "was a replica once and may lack writes that it had not received"
	}
	var wrong []string
	for _, w := range wanted {
		if has := f.config[w.name]; has != w.value {
			wrong = append(wrong, fmt.Sprintf("%s is %q, not %q", w.name, has, w.value))
		}
	}
	if len(wrong) > 0 {
		return "may lose acknowledged writes: " + strings.Join(wrong, ", ")
	}
	return ""
}

func (f *facts) readInfo(reply []byte) error {
	text, ok := resp.Bulk(reply)
	if !ok {
		return errShape
	}
	return f.readText(text)
}

// readText parses the reply to INFO.
func (f *facts) readText(text []byte) error {
	f.rewriting = false
	f.role, f.promotion, f.memory.limit, f.memory.policy = "", "-1", "0", "noeviction"
	info := serverinfo.Info(text)
	f.runID, f.usage = cmp.Or(info.RunID(), f.runID), readUsage(info)
	for name, value := range info.Fields() {
		switch name {
		case "uptime_in_seconds":
			seconds, err := strconv.ParseUint(value, 10, 32)
			if err != nil {
				return err
			}
			// Redis calculates the uptime from two times that are rounded to whole seconds, so the uptime can be up to a
			// second too long.
			f.uptime = time.Duration(max(seconds, 1)-1) * time.Second
		case "role":
			f.role = value
		case "maxmemory":
			f.memory.limit = value
		case "maxmemory_policy":
			f.memory.policy = value
		case "second_repl_offset":
			f.promotion = value
		case "unexpected_error_replies": // also counts errors on a link to a primary, which a server of a quorum never had
			f.hasDroppedWrites = value != "0"
		case "cluster_enabled":
			f.cluster = value == "1"
		case "aof_rewrite_in_progress", "aof_rewrite_scheduled":
			f.rewriting = f.rewriting || value == "1"
		}
	}
	if f.runID == "" || f.role == "" {
		return errShape
	}
	return nil
}

func (f *facts) readConfig(reply []byte) error {
	pair, ok := texts(reply)
	if !ok || len(pair) != 2 || pair[0] == nil || pair[1] == nil {
		return errShape
	}
	f.config[*pair[0]] = *pair[1]
	return nil
}

func (f *facts) readState(reply []byte) error {
	values, ok := texts(reply)
	if !ok {
		return errShape
	}
	return f.setState(values)
}

// readTTL returns a parser for the reply to PTTL.
func readTTL(into *time.Duration) func(reply []byte) error {
	return func(reply []byte) error {
		left, ok := resp.Integer(reply)
		if !ok {
			return errShape
		}
		*into = time.Duration(left) * time.Millisecond
		return nil
	}
}
