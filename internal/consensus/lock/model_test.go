package lock

import (
	"crypto/sha1"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"ringmain/internal/consensus/voting"
	"ringmain/internal/testkit/registers"
)

// model simulates the part of a Redis server that voting.Set and the scripts of this package need. The scripts
// are written in Go; TestModelMatchesScriptsOnRealServer compares them with the Lua versions.
type model struct {
	*machine
	index   int
	address string // only on a site
	runID   string
	started time.Duration // by the wall clock
	keys    map[string]entry
	scripts map[string]bool // by digest
	runs    int
	batches int           // how many it has executed
	busy    time.Duration // simulated time when all earlier requests are done
	// slowness is how much later than usual requests reach the server.
	slowness time.Duration
	// registers has the counters.
	registers *registers.Acceptor
	// isStopped is set while the server refuses connections.
	isStopped bool
	// hidesRepairs keeps the numbers of repairs from the proxies, so that only the turns of a change can bar a server.
	hidesRepairs bool

	// Faults for mutants.
	plainDelete bool // release deletes any lock
	noGrant     bool // release ignores the grant
	noOps       bool // no script compares ops
	extendAny   bool // an acquisition extends the token's lock whatever its op
}

type entry struct {
	value   string
	expires time.Duration // by the wall clock; 0: never
}

// process calls f, which executes a request, when the server has executed all earlier requests. service is the
// simulated time that each request takes.
func (s *model) process(service time.Duration, f func()) {
	if service == 0 {
		s.do(f)
		return
	}
	s.busy = max(s.busy, s.w.now) + service
	s.w.after(s.busy-s.w.now, func() { s.do(f) })
}

func newModel(m *machine, index int) *model {
	s := &model{machine: m, index: index, registers: registers.New()}
	s.start(nil)
	return s
}

// start starts a new process with the given keys.
func (s *model) start(keys map[string]entry) {
	s.runs++
	s.runID = fmt.Sprintf("run-%d-%d", s.index, s.runs)
	s.started = s.Now().Wall
	s.scripts = map[string]bool{}
	s.keys = map[string]entry{}
	for k, e := range keys {
		s.keys[k] = e
	}
}

// dump returns a copy of all keys.
func (s *model) dump() map[string]entry {
	all := make(map[string]entry, len(s.keys))
	for k, e := range s.keys {
		all[k] = e
	}
	return all
}

func (s *model) get(key string) (string, bool) {
	if s.hidesRepairs && (key == voting.FloorKey || key == voting.RepairsKey) {
		return "", false
	}
	if floor, ok := s.registers.Keys[key]; ok && key == voting.FloorKey {
		return floor, true
	}
	e, ok := s.keys[key]
	if ok && e.expires != 0 && e.expires <= s.Now().Wall {
		delete(s.keys, key)
		return "", false
	}
	return e.value, ok
}

func (s *model) set(key, value string, lease time.Duration) {
	s.keys[key] = entry{value: value, expires: s.Now().Wall.Truncate(time.Millisecond) + lease}
}

func (s *model) pttl(key string) int64 {
	if _, ok := s.get(key); !ok {
		return -2
	}
	e := s.keys[key]
	if e.expires == 0 {
		return -1
	}
	return (e.expires - s.Now().Wall.Truncate(time.Millisecond)).Milliseconds()
}

func encodeBulk(text string) string { return "$" + strconv.Itoa(len(text)) + "\r\n" + text + "\r\n" }

func (s *model) bulk(key string) string {
	if v, ok := s.get(key); ok {
		return encodeBulk(v)
	}
	return "$-1\r\n"
}

// execute returns the reply to a command.
func (s *model) execute(args []string) string {
	switch args[0] {
	case "INFO":
		up := (s.Now().Wall - s.started) / time.Second
		return encodeBulk(fmt.Sprintf("# Server\r\nrun_id:%s\r\nuptime_in_seconds:%d\r\nrole:master\r\n", s.runID, max(up, 0)))
	case "CONFIG":
		value := map[string]string{"appendonly": "yes", "appendfsync": "always", "no-appendfsync-on-rewrite": "no"}[args[2]]
		return "*2\r\n" + encodeBulk(args[2]) + encodeBulk(value)
	case "MGET":
		reply := "*" + strconv.Itoa(len(args)-1) + "\r\n"
		for _, key := range args[1:] {
			reply += s.bulk(key)
		}
		return reply
	case "SET": // with PX
		s.set(args[1], args[2], milliseconds(args[4]))
		return "+OK\r\n"
	case "PTTL":
		return fmt.Sprintf(":%d\r\n", s.pttl(args[1]))
	case "EVALSHA":
		if !s.scripts[args[1]] {
			return "-NOSCRIPT No matching script. Please use EVAL.\r\n"
		}
		return s.script(findScript(args[1], ""), args[2:])
	case "EVAL":
		if reply, ok := s.unguarded(args[1], args[2:]); ok {
			return reply
		}
		script := findScript("", args[1])
		s.scripts[script.SHA] = true
		return s.script(script, args[2:])
	}
	panic(fmt.Sprintf("the model has no command %q", args))
}

// findScript finds a script by its digest or text.
func findScript(sha, text string) *voting.Script {
	for _, s := range ownScripts {
		if s.SHA == sha || s.Text == text {
			return s
		}
		if b := s.Batch; b != nil && (b.SHA == sha || b.Text == text) {
			return b
		}
	}
	if sha == "" {
		sha = fmt.Sprintf("%x", sha1.Sum([]byte(text)))
	}
	s, _ := otherScripts.Load(sha)
	return s.(*voting.Script)
}

var (
	// probe and renew are the scripts of voting.Set that have a guard.
	probe, renew = voting.NewScript("probe", voting.Vote, "return {}"), voting.NewScript("renew", voting.Refill, "return {}")
	ownScripts   = slices.Concat([]*voting.Script{probe, renew, voting.RepairsScript}, Scripts)
	// otherScripts has those of package counter that have been sent, by their digests.
	otherScripts sync.Map
	// batchedScripts has, for each batch among them, the script that it repeats.
	batchedScripts sync.Map
)

// script checks the guard keys like the real scripts, and then runs the body.
func (s *model) script(script *voting.Script, args []string) string {
	n, _ := strconv.Atoi(args[0])
	keys, args := args[1:1+n], args[1+n:]
	if script.Kind == voting.Refill {
		return s.refill(script, keys, args)
	}
	guards := 2
	if script.Kind == voting.Vote {
		guards = 3
	}
	keys = keys[:n-guards]
	identity, settings, repairs := args[len(args)-3], args[len(args)-2], args[len(args)-1]
	args = args[:len(args)-3]
	var reply []string
	if script.Kind == voting.Vote {
		now := s.Now().Wall
		reply = append(reply, encodeBulk(strconv.FormatInt(int64(now/time.Second), 10)), encodeBulk(strconv.FormatInt(int64(now%time.Second/time.Microsecond), 10)))
	}
	storedIdentity, _ := s.get(voting.IdentityKey)
	storedSettings, _ := s.get(voting.SettingsKey)
	_, inQuarantine := s.get(voting.QuarantineKey)
	switch {
	case storedIdentity != identity:
		reply = slices.Concat([]string{encodeBulk("identity"), encodeBulk(storedIdentity)}, reply, s.stored())
	case storedSettings != settings:
		reply = slices.Concat([]string{encodeBulk("settings"), encodeBulk(storedSettings)}, reply, s.stored())
	case s.value(voting.RepairsKey) != repairs:
		reply = slices.Concat([]string{encodeBulk("repairs"), encodeBulk(s.value(voting.RepairsKey))}, reply, s.stored())
	case inQuarantine && script.Kind == voting.Vote:
		reply = append([]string{encodeBulk("quarantine"), fmt.Sprintf(":%d\r\n", s.pttl(voting.QuarantineKey))}, reply...)
	default:
		reply = append(append([]string{encodeBulk("ok")}, reply...), s.body(script, keys, args)...)
	}
	return "*" + strconv.Itoa(len(reply)) + "\r\n" + strings.Join(reply, "")
}

// stored returns what a guard adds to its reply after an unexpected value.
func (s *model) stored() (reply []string) {
	for _, key := range []string{voting.IdentityKey, voting.SettingsKey, voting.TermsKey, voting.SeatsKey, voting.RepairsKey} {
		value, _ := s.get(key)
		reply = append(reply, encodeBulk(value))
	}
	return reply
}

// body runs a script of this package.
func (s *model) body(script *voting.Script, keys, args []string) []string {
	switch script {
	case probe, renew:
		return nil
	case voting.RepairsScript:
		s.store(voting.RepairsKey, args[0])
		return nil
	case acquireScript:
		return s.acquire(keys, args, false)
	case acquireOrExtendScript:
		return s.acquire(keys, args, true)
	case extendScript:
		return s.extend(keys, args)
	case prolongScript:
		return s.prolong(keys, args)
	case regainScript:
		return s.regain(keys, args)
	case labelScript:
		return s.label(keys, args)
	case releaseScript:
		return s.release(keys, args)
	case queryScript:
		return s.look(keys)
	case fenceScript:
		return s.fence(keys, args)
	case scanScript:
		return s.scan(args)
	}
	if i := slices.IndexFunc(Scripts, func(one *voting.Script) bool { return one.Batch == script }); i >= 0 {
		return s.batch(Scripts[i], keys, args)
	}
	if one, isBatch := batchedScripts.Load(script); isBatch {
		return s.batch(one.(*voting.Script), keys, args)
	}
	return s.runOnRegisters(script, keys, args)
}

// batch does what script.Batch does.
func (s *model) batch(script *voting.Script, keys, args []string) (reply []string) {
	s.batches++
	for len(args) > 0 {
		keyCount, _ := strconv.Atoi(args[0])
		argCount, _ := strconv.Atoi(args[1])
		values := s.body(script, keys[:keyCount], args[2:2+argCount])
		reply = append(append(reply, fmt.Sprintf(":%d\r\n", len(values))), values...)
		keys, args = keys[keyCount:], args[2+argCount:]
	}
	return reply
}

// look returns the token, the remaining milliseconds and the companion of each lock, like seen in the Lua scripts.
func (s *model) look(keys []string) (reply []string) {
	for i := 0; i < len(keys); i += 2 {
		left, companion := int64(0), ""
		if _, held := s.get(keys[i]); held {
			left = s.pttl(keys[i])
			companion, _ = s.get(keys[i+1])
		}
		reply = append(reply, s.bulk(keys[i]), fmt.Sprintf(":%d\r\n", left), encodeBulk(companion))
	}
	return reply
}

// part is like string.sub in Lua: positions begin with 1, and to is included.
func part(text string, from, to int) string {
	to = min(to, len(text))
	if from > to {
		return ""
	}
	return text[from-1 : to]
}

// The parts of a companion are at fixed positions, and separated by spaces: the grant, the op and the pad. A fencing
// number may follow.
func grantIn(companion string) string { return part(companion, 1, 16) }
func opIn(companion string) string    { return part(companion, 18, 33) }
func padIn(companion string) string   { return part(companion, 35, 42) }
func fenceIn(companion string) string { return part(companion, 44, len(companion)) }

// companionLen is the length of a companion without a fencing number.
const companionLen = 42

// among reports whether the op of a companion is one of ops.
func (s *model) among(companion string, ops []string) bool {
	return s.noOps || slices.Contains(ops, opIn(companion))
}

// milliseconds converts an argument of a script.
func milliseconds(arg string) time.Duration {
	n, _ := strconv.Atoi(arg)
	return time.Duration(n) * time.Millisecond
}

// acquire does what acquireScript does, or acquireOrExtendScript if extend is set.
func (s *model) acquire(keys, args []string, extend bool) []string {
	token, lease, newCompanion := args[0], milliseconds(args[1]), args[2]
	comparedBytes, expectedOps := 0, []string(nil) // comparedBytes: of the token
	if extend {
		comparedBytes, _ = strconv.Atoi(args[3])
		expectedOps = args[4:]
	}
	allHeld, stale := true, false
	staleReply := []string{":2\r\n"} // followed by the ops that the locks have
	for i := 0; i < len(keys); i += 2 {
		holder, held := s.get(keys[i])
		if !held {
			allHeld = false
			continue
		}
		if !extend || part(holder, 1, comparedBytes) != part(token, 1, comparedBytes) {
			return append([]string{":0\r\n"}, s.look(keys)...)
		}
		companion, _ := s.get(keys[i+1])
		stale = stale || !s.among(companion, expectedOps) && !s.extendAny
		staleReply = append(staleReply, encodeBulk(opIn(companion)))
	}
	if stale {
		return staleReply
	}
	for i := 0; i < len(keys); i += 2 {
		s.takeOrExtend(keys[i], keys[i+1], token, lease, newCompanion)
	}
	switch {
	case !extend:
		return []string{":1\r\n"}
	case allHeld:
		return s.withCompanions(keys, ":1\r\n", ":1\r\n")
	}
	return s.withCompanions(keys, ":1\r\n", ":0\r\n")
}

// withCompanions appends the companion of each lock to a reply.
func (s *model) withCompanions(keys []string, reply ...string) []string {
	for i := 1; i < len(keys); i += 2 {
		reply = append(reply, s.bulk(keys[i]))
	}
	return reply
}

// prolong does what prolongScript does.
func (s *model) prolong(keys, args []string) []string {
	token, lease, pad, expectedOps := args[0], milliseconds(args[1]), args[2], args[3:]
	for i := 0; i < len(keys); i += 2 {
		holder, _ := s.get(keys[i])
		if companion, _ := s.get(keys[i+1]); holder != token || len(companion) < companionLen || !s.among(companion, expectedOps) {
			return []string{":0\r\n"}
		}
	}
	for i := 0; i < len(keys); i += 2 {
		if companion, _ := s.get(keys[i+1]); s.pttl(keys[i]) < lease.Milliseconds() {
			s.set(keys[i], token, lease)
			s.set(keys[i+1], grantIn(companion)+" "+opIn(companion)+" "+pad+companion[companionLen:], lease)
		}
	}
	return []string{":1\r\n"}
}

// regain does what regainScript does.
func (s *model) regain(keys, args []string) []string {
	token, lease, made := args[0], milliseconds(args[1]), args[2]
	for i := 0; i < len(keys); i += 2 {
		holder, held := s.get(keys[i])
		if companion, _ := s.get(keys[i+1]); held && (holder != token || len(companion) < companionLen) {
			return []string{":0\r\n"}
		}
	}
	for i := 0; i < len(keys); i += 2 {
		companion, _ := s.get(keys[i+1])
		if _, held := s.get(keys[i]); !held {
			companion = made
		}
		if s.pttl(keys[i]) < lease.Milliseconds() {
			s.set(keys[i], token, lease)
			s.set(keys[i+1], grantIn(companion)+" "+opIn(companion)+" "+padIn(made)+companion[companionLen:], lease)
		}
	}
	return s.withCompanions(keys, ":1\r\n")
}

// label does what labelScript does.
func (s *model) label(keys, args []string) []string {
	token, expected, grant, number := args[0], args[1], args[2], args[3]
	holder, _ := s.get(keys[0])
	companion, _ := s.get(keys[1])
	if holder != token || len(companion) < companionLen || grantIn(companion) != expected {
		return []string{":0\r\n"}
	}
	present, _ := strconv.ParseInt(fenceIn(companion), 10, 64)
	if requested, _ := strconv.ParseInt(number, 10, 64); grant == expected && present >= requested {
		return []string{":0\r\n"}
	}
	companion = grant + " " + opIn(companion) + " " + padIn(companion)
	if number != "0" {
		companion += " " + number
	}
	s.keys[keys[1]] = entry{value: companion, expires: s.keys[keys[1]].expires}
	return []string{":1\r\n"}
}

// takeOrExtend stores a lock and its companion. If the lock is already held, it keeps its grant and its fencing number,
// and is never shortened.
func (s *model) takeOrExtend(key, companionKey, token string, lease time.Duration, companion string) {
	if _, held := s.get(key); held {
		left := time.Duration(s.pttl(key)) * time.Millisecond
		if old, _ := s.get(companionKey); len(old) >= companionLen {
			pad := padIn(companion)
			if left > lease {
				pad = padIn(old)
			}
			companion = grantIn(old) + " " + opIn(companion) + " " + pad + old[companionLen:]
		}
		lease = max(lease, left)
	}
	s.set(key, token, lease)
	s.set(companionKey, companion, lease)
}

// extend does what extendScript does.
func (s *model) extend(keys, args []string) []string {
	token, lease, op, pad := args[0], milliseconds(args[1]), args[2], args[3]
	oldestGrant, expectedOps := args[4], args[5:]
	lost, stale, old := false, false, false
	staleReply := []string{":2\r\n"} // followed by the ops that the locks have
	for i := 0; i < len(keys); i += 2 {
		holder, _ := s.get(keys[i])
		companion, _ := s.get(keys[i+1])
		grantTime := part(companion, 1, 8)
		lost = lost || holder != token
		stale = stale || !s.among(companion, expectedOps)
		old = old || grantTime < oldestGrant
		staleReply = append(staleReply, encodeBulk(opIn(companion)))
	}
	switch {
	case lost:
		return append([]string{":0\r\n"}, s.look(keys)...)
	case old:
		return []string{":3\r\n"}
	case stale:
		return staleReply
	}
	for i := 0; i < len(keys); i += 2 {
		was, _ := s.get(keys[i+1])
		grant, fence := strings.Repeat("0", 16), ""
		if len(was) >= companionLen {
			grant, fence = grantIn(was), was[companionLen:]
		}
		s.set(keys[i], token, lease)
		s.set(keys[i+1], grant+" "+op+" "+pad+fence, lease)
	}
	return s.withCompanions(keys, ":1\r\n")
}

// release does what releaseScript does. An empty token or grant stands for any.
func (s *model) release(keys, args []string) (reply []string) {
	token, grant, expectedOps := args[0], args[1], args[2:]
	for i := 0; i < len(keys); i += 2 {
		status, op := 0, ""
		holder, held := s.get(keys[i])
		companion, _ := s.get(keys[i+1])
		sameToken := token == "" || token == holder
		sameGrant := s.noGrant || grant == "" || grant == grantIn(companion)
		mine := sameToken && sameGrant
		switch {
		case held && (s.plainDelete || mine && s.among(companion, expectedOps)):
			delete(s.keys, keys[i])
			delete(s.keys, keys[i+1])
			status = 1
		case held && mine:
			status, op = 2, opIn(companion)
		}
		reply = append(reply, fmt.Sprintf(":%d\r\n", status), encodeBulk(op))
	}
	return reply
}

// fence does what fenceScript does. If the grant is empty, the lock keeps the one that it has.
func (s *model) fence(keys, args []string) []string {
	token, number, grant, expectedOps := args[0], args[1], args[2], args[3:]
	holder, _ := s.get(keys[0])
	companion, _ := s.get(keys[1])
	if holder != token || len(companion) < companionLen || !s.among(companion, expectedOps) {
		return []string{":0\r\n"}
	}
	present, _ := strconv.ParseInt(fenceIn(companion), 10, 64)
	requested, _ := strconv.ParseInt(number, 10, 64)
	if present > requested {
		return []string{":2\r\n"}
	}
	if grant == "" {
		grant = grantIn(companion)
	}
	companion = grant + " " + opIn(companion) + " " + padIn(companion) + " " + number
	s.keys[keys[1]] = entry{value: companion, expires: s.keys[keys[1]].expires}
	return []string{":1\r\n", fmt.Sprintf(":%d\r\n", s.pttl(keys[0])), encodeBulk(companion)}
}

// scan returns all locks in one page.
func (s *model) scan(args []string) []string {
	reply := []string{encodeBulk("0")}
	for companionKey := range s.dump() {
		key, isCompanion := strings.CutPrefix(companionKey, args[1])
		if !isCompanion {
			continue
		}
		token, hasToken := s.get(key)
		companion, hasCompanion := s.get(companionKey)
		if hasToken && hasCompanion {
			reply = append(reply, encodeBulk(key), encodeBulk(token), fmt.Sprintf(":%d\r\n", s.pttl(key)), encodeBulk(companion))
		}
	}
	return reply
}
