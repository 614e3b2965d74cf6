package voting

// Each server of a quorum has these keys, in addition to locks and counters. DESIGN.md says what they contain.
const (
	IdentityKey   = "__ringmain:quorum"
	SettingsKey   = "__ringmain:settings"
	QuarantineKey = "__ringmain:quarantine"
	RepairKey     = "__ringmain:repair"
)

// A guard is Lua code that runs before the body of a script, in the same execution. It checks the server's identity, its
// settings, and the repairs that it knows of. For Vote, it also checks that the server stores no quarantine. For Refill, it checks only the mark of the
// repair (RepairKey), which the caller has added as the last argument. The Set appends the keys and arguments that the
// guard needs to those of the call. The guard removes them again, so that the body does not see them.
//
// The reply of a script is a flat array. If a check fails, the body does not run, and the first element names this check
// (guardIdentity and so on). After a wrong identity, settings or repairs, the last five elements are the fields of stored. Otherwise,
// the array has these elements:
//   - "ok"
//   - for Vote, the server's time, as seconds and microseconds
//   - the values that the body returns
//
// In the text of the script, the body is a function that is defined before the guard, so that the body does not see the
// guard's variables.
var guards = [...]string{
	Register: registerGuard,
	Vote:     voteGuard,
	Release:  registerGuard,
	Refill:   refillGuard,
}

// guardKeys has the keys that the Set appends to the keys of a call.
var guardKeys = [...][]string{
	Register: {IdentityKey, SettingsKey},
	Vote:     {IdentityKey, SettingsKey, QuarantineKey},
	Release:  {IdentityKey, SettingsKey},
	Refill:   {RepairKey},
}

const registerGuard = takeExpected + `local known = redis.call('MGET', KEYS[keys-1], KEYS[keys], '` + RepairsKey + `')
KEYS[keys], KEYS[keys-1] = nil, nil
` + findMismatch + `  return {word, seen, ` + storedValues + `}
end
`

const voteGuard = takeExpected + `local known = redis.call('MGET', KEYS[keys-2], KEYS[keys-1], '` + RepairsKey + `', KEYS[keys])
KEYS[keys], KEYS[keys-1], KEYS[keys-2] = nil, nil, nil
local time = redis.call('TIME')
` + findMismatch + `  return {word, seen, time[1], time[2], ` + storedValues + `}
end
if known[4] then return {'quarantine', redis.call('PTTL', '__ringmain:quarantine'), time[1], time[2]} end
`

// The parts that both guards share. findMismatch opens a block that reports an unexpected value.
const (
	takeExpected = `local repairs, settings, identity = table.remove(ARGV), table.remove(ARGV), table.remove(ARGV)
local keys = #KEYS
`
	findMismatch = `if known[1] ~= identity or known[2] ~= settings or (known[3] or '') ~= repairs then
  local word, seen = 'repairs', known[3] or ''
  if known[2] ~= settings then word, seen = 'settings', known[2] or '' end
  if known[1] ~= identity then word, seen = 'identity', known[1] or '' end
  local more = redis.call('MGET', '` + TermsKey + `', '` + SeatsKey + `')
`
	storedValues = `known[1] or '', known[2] or '', more[1] or '', more[2] or '', known[3] or ''`
)

// refillGuard checks the mark of a repair. The expected mark is the last argument of the call. 10000 is RepairHold in
// milliseconds.
const refillGuard = `local mark = table.remove(ARGV)
local keys = #KEYS
local known = redis.call('GET', KEYS[keys])
if known ~= mark then return {'repair', known or ''} end
redis.call('PEXPIRE', KEYS[keys], 10000)
KEYS[keys] = nil
`

// The first element of a script's reply is one of these words.
const (
	guardOK         = "ok"
	guardIdentity   = "identity"
	guardSettings   = "settings"
	guardRepairs    = "repairs"
	guardQuarantine = "quarantine"
	guardRepair     = "repair"
)

const runBody = `local answer = body()
table.insert(answer, 1, 'ok')
return answer
`

const runBodyWithTime = `local answer = body()
table.insert(answer, 1, time[2])
table.insert(answer, 1, time[1])
table.insert(answer, 1, 'ok')
return answer
`

// guarded returns the complete text of a script.
func guarded(kind Kind, body string) string {
	afterGuard := runBody
	if kind == Vote {
		afterGuard = runBodyWithTime
	}
	return "local function body()\n" + body + "\nend\n" + guards[kind] + afterGuard
}
