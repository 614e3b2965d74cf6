package counter

import "ringmain/internal/consensus/voting"

// These are names of keys on the servers. Most of them are registers. The prefix of a register shows whether it belongs to
// a client's key or is internal.
const (
	clientRegister = "__ringmain:c:"       // followed by the client's key
	fenceRegister  = "__ringmain:r:fence:" // followed by the number of the counter, from 0 to lock.FenceRegisters-1
	textRegister   = "__ringmain:r:text:"  // followed by the name of the text
	// epochRegister has the number of the latest epoch. An epoch begins with each repair of a server. floorKey is an
	// ordinary key, and not a register. It contains the floor: the ballot that a repaired server has promised for all
	// registers.
	epochRegister = "__ringmain:r:epoch"
	floorKey      = voting.FloorKey
	// refillKey contains the same ballot as floorKey, but only while the server is under repair. If the repair fails,
	// the next repair uses this ballot again. This is safe, because the server promises no other ballot until a repair
	// has succeeded.
	refillKey = "__ringmain:refill"
)

// KeyPrefix precedes the key of a client's counter on the servers of its quorum.
const KeyPrefix = clientRegister

// The content of a register is a single string, so a script writes it completely or not at all. Characters 0 to 32 are
// the promised ballot, and characters 33 to 65 are the accepted ballot. The rest is the accepted state. The Redis
// command GETRANGE counts characters from 0, but Lua's string.sub counts from 1.

// The scripts for rounds return one of these codes as the first value of their reply.
const (
	rejected  = 0 // the server refuses, because it has promised another ballot; the second value is this other ballot
	succeeded = 1 // success
	full      = 2 // the server has too many keys for a new register
)

// prepareScript promises a ballot for a register. From then on, the server refuses all lower ballots for this register. ARGV: the
// lowest ballot that the proposer can use; the highest open promise that may be replaced (see rivals.go); the maximum number of keys on
// the server, or "0" for no limit. If the server has already promised this ballot or a higher one, it promises the following number
// instead, but never one of the next epoch. After success, the second value of the reply is the whole register, which begins with the
// ballot that was promised. A promise to nobody does not return an existing register.
//
// The function following works with two halves of the number, because Lua cannot convert more than 32 bits on every machine.
var prepareScript = voting.NewBatchedScript("counter prepare", voting.Register, voting.LuaAbove+`
local function following(ballot, by)
  local high, low = tonumber(string.sub(ballot, 5, 10), 16), tonumber(string.sub(ballot, 11, 16), 16)
  if not high or not low then return nil end
  if low < 0xffffff then low = low + 1 else high, low = high + 1, 0 end
  if high > 0xffffff then return nil end
  return string.sub(ballot, 1, 4) .. string.format('%06x%06x', high, low) .. string.sub(by, 17)
end
local r, ballot = redis.call('GET', KEYS[1]), ARGV[1]
if not r then
  local floor = redis.call('GET', '__ringmain:r:floor')
  if floor and not above(ballot, floor) then return {0, floor} end
  if ARGV[3] ~= '0' and redis.call('DBSIZE') >= tonumber(ARGV[3]) then return {2} end
  r = ballot .. '`+noBallot+`'
  redis.call('SET', KEYS[1], r)
  return {1, r}
end
local promise, accepted = string.sub(r, 1, 33), string.sub(r, 34, 66)
local isOpen = promise ~= following(accepted, accepted) and string.sub(promise, 18) ~= '0000000000000000'
if isOpen and above(promise, ARGV[2]) then return {0, promise} end
if not above(ballot, promise) then ballot = following(promise, ballot) end
if not ballot then return {0, promise} end
redis.call('SETRANGE', KEYS[1], 0, ballot)
if string.sub(ballot, 18) == '0000000000000000' then return {1} end
return {1, ballot .. string.sub(r, 34)}
`)

// acceptScript accepts a state, unless the server has promised a higher ballot. ARGV: the new content of
// the register, which consists of the next promised ballot, the accepted ballot and the state.
var acceptScript = voting.NewScript("counter accept", voting.Register, voting.LuaAbove+`
local promise = redis.call('GETRANGE', KEYS[1], 0, 32)
if promise == '' then promise = redis.call('GET', '__ringmain:r:floor') or '' end
if above(promise, string.sub(ARGV[1], 34, 66)) then return {0, promise} end
redis.call('SET', KEYS[1], ARGV[1])
return {1}
`).WithBatch(acceptMany)

// acceptMany is acceptScript for a batch. Each command costs a script more than a register does, so it reads all registers with one
// command, and writes them with another. The table written is for a register that is in the batch twice.
const acceptMany = voting.LuaAbove + `
local keys, args, sub = KEYS, ARGV, string.sub
local found, written, changes, changed, reply, size = redis.call('MGET', unpack(keys)), {}, {}, 0, {}, 0
for i = 1, #keys do
  local name, content = keys[i], args[3*i]
  local promise = sub(written[name] or found[i] or redis.call('GET', '__ringmain:r:floor') or '', 1, 33)
  if above(promise, sub(content, 34, 66)) then
    reply[size+1], reply[size+2], reply[size+3], size = 2, 0, promise, size + 3
  else
    reply[size+1], reply[size+2], size = 1, 1, size + 2
    written[name], changes[changed+1], changes[changed+2], changed = content, name, content, changed + 2
  end
end
if changed > 0 then redis.call('MSET', unpack(changes)) end
return reply
`

// readScript reads a register with a counter. The second value of the reply is one string with the accepted ballot and
// the first 21 characters of the state. 21 characters are enough for the longest value and the space after it. If the
// register is new, the string is empty.
var readScript = voting.NewBatchedScript("counter read", voting.Register,
	`return {1, redis.call('GETRANGE', KEYS[1], 33, 86)}`)

// textScript reads a register with a text. ARGV: the ballot of the state that the proposer already knows. The second
// value of the reply is one string with the accepted ballot and the complete state. If the accepted ballot is equal to
// the one in ARGV, the string has no state.
var textScript = voting.NewScript("counter text", voting.Register, `
local accepted = redis.call('GETRANGE', KEYS[1], 33, 65)
if accepted == ARGV[1] then return {1, accepted} end
return {1, redis.call('GETRANGE', KEYS[1], 33, -1)}
`)

// promiseScript promises exactly one ballot for many registers, whatever the number of keys, and even in place of an open promise.
// ARGV: the ballot. For each register, it returns a code, and after success one string with the accepted ballot and the state.
var promiseScript = voting.NewScript("counter promise", voting.Register, voting.LuaAbove+`
local floor = redis.call('GET', '__ringmain:r:floor') or ''
local answer = {}
for i, name in ipairs(KEYS) do
  local r = redis.call('GET', name)
  local promise = r and string.sub(r, 1, 33) or floor
  if not above(ARGV[1], promise) then
    answer[2*i-1], answer[2*i] = 0, promise
  elseif r then
    redis.call('SETRANGE', name, 0, ARGV[1])
    answer[2*i-1], answer[2*i] = 1, string.sub(r, 34)
  else
    redis.call('SET', name, ARGV[1] .. '`+noBallot+`')
    answer[2*i-1], answer[2*i] = 1, ''
  end
end
return answer
`)

// proposeScript accepts the states of many registers. For each register, it does the same as acceptScript, but promises
// no higher ballot. ARGV: the ballot; then, for each register, one string with the same ballot and the state.
var proposeScript = voting.NewScript("counter propose", voting.Register, voting.LuaAbove+`
local floor = redis.call('GET', '__ringmain:r:floor') or ''
local answer = {}
for i, name in ipairs(KEYS) do
  local promise = redis.call('GETRANGE', name, 0, 32)
  if promise == '' then promise = floor end
  if above(promise, ARGV[1]) then
    answer[i] = 0
  else
    redis.call('SET', name, ARGV[1] .. ARGV[i+1])
    answer[i] = 1
  end
end
return answer
`)

// begunScript returns the floor that an earlier, failed repair of this server has set. If there was no such repair, it
// returns "".
var begunScript = voting.NewScript("counter begun", voting.Refill,
	`return {redis.call('GET', '`+refillKey+`') or ''}`)

// floorScript sets the floor of a server under repair. This is the ballot that the server promises for all registers.
// ARGV: the floor.
var floorScript = voting.NewScript("counter floor", voting.Refill, `
redis.call('MSET', '__ringmain:r:floor', ARGV[1], '__ringmain:refill', ARGV[1])
return {}
`)

// filledScript records that all registers were copied to the server under repair. After that, the server can get an
// identity, and can promise higher ballots. So the next repair must not use the same floor again.
var filledScript = voting.NewScript("counter filled", voting.Refill, `
redis.call('DEL', '__ringmain:refill')
return {}
`)

// scanScript returns the server's run id, the next cursor, and the names of some registers. ARGV: the cursor; the
// approximate number of names to return.
var scanScript = voting.NewScript("counter scan", voting.Register, `
local page = redis.call('SCAN', ARGV[1], 'MATCH', '__ringmain:[cr]:*', 'COUNT', ARGV[2])
local found = {string.match(redis.call('INFO', 'server'), 'run_id:(%x+)'), page[1]}
for _, name in ipairs(page[2]) do
  if name ~= '__ringmain:r:floor' then table.insert(found, name) end
end
return found
`)

// missingScript is for a server under repair. It returns the registers in KEYS that must still be copied to this
// server. ARGV: the floor of the server.
var missingScript = voting.NewScript("counter missing", voting.Refill, voting.LuaAbove+`
local missing = {}
for _, name in ipairs(KEYS) do
  if above(ARGV[1], redis.call('GETRANGE', name, 0, 32)) then table.insert(missing, name) end
end
return missing
`)

// copyScript writes registers to a server under repair. It leaves out a register if the server has already accepted a
// newer state of it. ARGV: the floor, which becomes the promised ballot of each register; then, for each register, one
// string with the accepted ballot and the state.
var copyScript = voting.NewScript("counter copy", voting.Refill, voting.LuaAbove+`
for i, name in ipairs(KEYS) do
  local accepted = ARGV[i+1]
  if not above(redis.call('GETRANGE', name, 33, 65), string.sub(accepted, 1, 33)) then
    redis.call('SET', name, ARGV[1] .. accepted)
  end
end
return {}
`)
