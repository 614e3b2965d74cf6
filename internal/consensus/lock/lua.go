package lock

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/consensus/voting"
)

// A server has two keys for each lock. The first key has the name of the lock, and contains the client's token. The
// second key is called the companion. It identifies the acquisition and the latest change:
//
//	<grant, 16 hex digits> <op, 16 hex digits> <pad in ms, 8 hex digits>[ <fencing number>]
//
// Both keys expire at the same time. The pad is the last part of this time, in which the client must no longer rely on
// the lock. The first 8 digits of a grant are the time of the acquisition in seconds, and the other 8 are random. Each
// acquisition and each extension writes a new random op. A request that extends or releases a lock must name the ops
// that it expects: if the lock has a different op, the request changes nothing.
const companionPrefix = "__ringmain:f:"

// grantTimeDigits is the length of the time at the beginning of a grant.
const grantTimeDigits = 8

// CompanionOf returns the name of the key that a server stores together with a lock. It has the same TTL.
func CompanionOf(key string) string { return companionPrefix + key }

// companion is the parsed value of a lock's companion key.
type companion struct {
	grant, op string
	pad       time.Duration
	fence     int64 // 0: none
}

func (c companion) String() string {
	return fmt.Sprintf("%s %s %08x", c.grant, c.op, c.pad.Milliseconds())
}

// parseCompanion returns an empty companion if s is missing or invalid.
func parseCompanion(s string) (c companion) {
	if len(s) < 42 || s[16] != ' ' || s[33] != ' ' {
		return c
	}
	pad, err := strconv.ParseInt(s[34:42], 16, 64)
	if err != nil {
		return c
	}
	c = companion{grant: s[:16], op: s[17:33], pad: time.Duration(pad) * time.Millisecond}
	if rest, ok := strings.CutPrefix(s[42:], " "); ok {
		c.fence, _ = strconv.ParseInt(rest, 10, 64)
	}
	return c
}

// Functions that the scripts share:
//   - look(i) returns the token and the companion of the lock at KEYS[i]. If the lock is free, the token is false. If
//     the value of the lock is not a string, the token is empty. If there is no companion, the second result is empty.
//   - seen(reply) appends the token, the remaining milliseconds and the companion of each lock to reply.
//   - among(companion, from) reports whether the companion's op is one of ARGV[from], ARGV[from+1], …
//
// Most of a script's time is spent in its Redis calls, so the scripts make as few calls as possible.
const (
	luaLook = `local function look(i)
  local found = redis.call('MGET', KEYS[i], KEYS[i+1])
  if not found[1] and redis.call('EXISTS', KEYS[i]) == 0 then return false, '' end
  return found[1] or '', found[2] or ''
end
`
	luaSeen = luaLook + `local function seen(reply)
  for i = 1, #KEYS, 2 do
    local token, companion = look(i)
    reply[#reply+1] = token
    reply[#reply+1] = token and redis.call('PTTL', KEYS[i]) or 0
    reply[#reply+1] = companion
  end
  return reply
end
`
	luaAmong = `local function among(companion, from)
  local op = string.sub(companion, 18, 33)
  for i = from, #ARGV do
    if ARGV[i] == op then return true end
  end
  return false
end
`
)

// In the replies of most scripts, the first element is one of these values. The release script returns one of them for
// each lock.
const (
	statusRefused = 0 // when taking locks: another token holds one of them; otherwise: the request's token does not hold them
	statusDone    = 1
	statusStale   = 2 // a lock has an unexpected op
	statusTooOld  = 3 // from extendScript: the lock has been held for longer than max_hold

	statusLargerNumber = 2 // from fenceScript: the lock has a larger fencing number
)

// In all scripts except scan, KEYS has two keys for each lock: the lock's own key, and its companion.
var (
	// acquire takes all locks, or none if one of them is held.
	// ARGV: token, lease in ms, companion.
	// Returns {1}, or {0, token, remaining ms, companion, …} with the state of all keys.
	acquireScript = voting.NewScript("lock.acquire", voting.Vote, luaSeen+`
if #KEYS == 2 then
  if not redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2], 'NX') then return seen({0}) end
  redis.call('SET', KEYS[2], ARGV[3], 'PX', ARGV[2])
  return {1}
end
for i = 1, #KEYS, 2 do
  if redis.call('EXISTS', KEYS[i]) == 1 then return seen({0}) end
end
for i = 1, #KEYS, 2 do
  redis.call('SET', KEYS[i], ARGV[1], 'PX', ARGV[2])
  redis.call('SET', KEYS[i+1], ARGV[3], 'PX', ARGV[2])
end
return {1}
`)

	// acquireOrExtend is like acquire, but also extends locks that the token already holds. These locks keep their
	// grant and fencing number, and their remaining time is never shortened. If one of them has an unexpected op, the
	// script changes nothing, because the token may have taken a new lock after this request was sent.
	// ARGV: token, lease in ms, companion, how many bytes of the token to compare, expected ops …
	// Returns {1, 1, companion, …} if the token already held all locks; {1, 0, companion, …} if it has taken some only now;
	// {0, token, remaining ms, companion, …} if another token holds a lock; {2, op, …} if a lock has an unexpected op.
	acquireOrExtendScript = voting.NewScript("lock.acquireOrExtend", voting.Vote, luaSeen+luaAmong+`
local taken, stale, held, n = false, false, 1, tonumber(ARGV[4])
local reply, ops = seen({0}), {2}
for i = 2, #reply, 3 do
  local token, companion = reply[i], reply[i+2]
  if token then
    taken = taken or string.sub(token, 1, n) ~= string.sub(ARGV[1], 1, n)
    stale = stale or not among(companion, 5)
    ops[#ops+1] = string.sub(companion, 18, 33)
  else
    held = 0
  end
end
if taken then return reply end
if stale then return ops end
local done = {1, held}
for i = 1, #KEYS, 2 do
  local lease, new = tonumber(ARGV[2]), ARGV[3]
  local at = (i-1) / 2 * 3 + 2
  local left, old = reply[at+1], reply[at+2]
  if reply[at] and #old >= 42 then
    local pad = string.sub(new, 35, 42)
    if left > lease then
      lease, pad = left, string.sub(old, 35, 42)
    end
    new = string.sub(old, 1, 17) .. string.sub(new, 18, 34) .. pad .. string.sub(old, 43)
  elseif left > lease then
    lease = left
  end
  redis.call('SET', KEYS[i], ARGV[1], 'PX', lease)
  redis.call('SET', KEYS[i+1], new, 'PX', lease)
  done[#done+1] = new
end
return done
`)

	// extend gives all locks a new lease if the token holds all of them. Otherwise, it changes nothing.
	// ARGV: token, lease in ms, new op, pad, earliest time of acquisition (see oldestGrant), expected ops …
	// Returns {1, companion, …}; {0, token, remaining ms, companion, …} if the token does not hold all locks; {2, op, …} if a
	// lock has an unexpected op; {3} if a lock was taken before the earliest time.
	extendScript = voting.NewScript("lock.extend", voting.Vote, luaSeen+luaAmong+voting.LuaAbove+`
local stale, old = false, false
local ops, companions = {2}, {}
for i = 1, #KEYS, 2 do
  local token, companion = look(i)
  if token ~= ARGV[1] then return seen({0}) end
  stale = stale or not among(companion, 6)
  old = old or above(ARGV[5], string.sub(companion, 1, 8))
  ops[#ops+1] = string.sub(companion, 18, 33)
  companions[i] = companion
end
if old then return {3} end
if stale then return ops end
local done = {1}
for i = 1, #KEYS, 2 do
  local was = companions[i]
  if #was < 42 then was = string.rep('0', 16) .. ' ' end
  done[#done+1] = string.sub(was, 1, 17) .. ARGV[3] .. ' ' .. ARGV[4] .. string.sub(was, 43)
  redis.call('PEXPIRE', KEYS[i], ARGV[2])
  redis.call('SET', KEYS[i+1], done[#done], 'PX', ARGV[2])
end
return done
`)

	// prolong gives the locks the lease and the pad if they would end earlier. They keep their op. It changes nothing unless the
	// token holds all of them with an expected op.
	// ARGV: token, lease in ms, pad, expected ops …
	// Returns {1} or {0}.
	prolongScript = voting.NewScript("lock.prolong", voting.Vote, luaSeen+luaAmong+`
local found = seen({})
for at = 1, #found, 3 do
  if found[at] ~= ARGV[1] or #found[at+2] < 42 or not among(found[at+2], 4) then return {0} end
end
for i = 1, #KEYS, 2 do
  local at = (i-1) / 2 * 3 + 1
  if found[at+1] < tonumber(ARGV[2]) then
    redis.call('PEXPIRE', KEYS[i], ARGV[2])
    redis.call('SET', KEYS[i+1], string.sub(found[at+2], 1, 34) .. ARGV[3] .. string.sub(found[at+2], 43), 'PX', ARGV[2])
  end
end
return {1}
`)

	// regain takes the locks that are free, unless another token holds one. Those that the token holds get the lease and
	// the pad if they would end earlier, and keep their op.
	// ARGV: token, lease in ms, companion.
	// Returns {1, companion, …}, or {0} if another token holds a lock.
	regainScript = voting.NewScript("lock.regain", voting.Vote, luaSeen+`
local found, done = seen({}), {1}
for at = 1, #found, 3 do
  if found[at] and (found[at] ~= ARGV[1] or #found[at+2] < 42) then return {0} end
end
for i = 1, #KEYS, 2 do
  local at = (i-1) / 2 * 3 + 1
  local companion = found[at] and found[at+2] or ARGV[3]
  if found[at+1] < tonumber(ARGV[2]) then
    companion = string.sub(companion, 1, 34) .. string.sub(ARGV[3], 35, 42) .. string.sub(companion, 43)
    redis.call('SET', KEYS[i], ARGV[1], 'PX', ARGV[2])
    redis.call('SET', KEYS[i+1], companion, 'PX', ARGV[2])
  end
  done[#done+1] = companion
end
return done
`)

	// label gives one lock another grant, or a larger fencing number, if it still has the expected grant.
	// ARGV: token, expected grant, grant, number or '0'.
	// Returns {1} or {0}.
	labelScript = voting.NewScript("lock.label", voting.Vote, luaLook+`
local token, companion = look(1)
if token ~= ARGV[1] or #companion < 42 or string.sub(companion, 1, 16) ~= ARGV[2] then return {0} end
if ARGV[2] == ARGV[3] and (tonumber(string.sub(companion, 44)) or 0) >= tonumber(ARGV[4]) then return {0} end
redis.call('SET', KEYS[2], ARGV[3] .. string.sub(companion, 17, 42) .. (ARGV[4] ~= '0' and ' ' .. ARGV[4] or ''), 'KEEPTTL')
return {1}
`)

	// release deletes each lock that the token holds. If the token is '', it deletes the locks of all tokens.
	// ARGV: token, grant, expected ops … If the grant is not '', locks with a different grant are not deleted.
	// Returns two values for each lock: 1 and '' if it was deleted; 0 and '' if the token does not hold it, or if it
	// has a different grant; 2 and the lock's op if this op was not expected.
	releaseScript = voting.NewScript("lock.release", voting.Release, luaLook+luaAmong+`
local reply = {}
for i = 1, #KEYS, 2 do
  local token, companion = look(i)
  local status, op = 0, ''
  if token and (token == ARGV[1] or ARGV[1] == '') and (ARGV[2] == '' or ARGV[2] == string.sub(companion, 1, 16)) then
    if among(companion, 3) then
      redis.call('DEL', KEYS[i], KEYS[i+1])
      status = 1
    else
      status, op = 2, string.sub(companion, 18, 33)
    end
  end
  reply[#reply+1] = status
  reply[#reply+1] = op
end
return reply
`)

	// query returns {token or false, remaining ms, companion, …} for all keys.
	queryScript = voting.NewScript("lock.query", voting.Vote, luaSeen+"return seen({})")

	// fence stores a fencing number in the companion, if the token holds the lock with one of the expected ops.
	// ARGV: token, number, a new grant or '' to keep the old one, expected ops …
	// Returns {1, remaining ms, companion}; {2} if the lock has a larger number; otherwise {0}.
	fenceScript = voting.NewScript("lock.fence", voting.Vote, luaLook+luaAmong+`
local token, companion = look(1)
if token ~= ARGV[1] or #companion < 42 or not among(companion, 4) then return {0} end
if (tonumber(string.sub(companion, 44)) or 0) > tonumber(ARGV[2]) then return {2} end
local grant = ARGV[3] ~= '' and ARGV[3] or string.sub(companion, 1, 16)
companion = grant .. string.sub(companion, 17, 42) .. ' ' .. ARGV[2]
redis.call('SET', KEYS[2], companion, 'KEEPTTL')
return {1, redis.call('PTTL', KEYS[1]), companion}
`)

	// scan returns one page of the server's locks. ARGV: cursor, companionPrefix.
	// Returns {next cursor, key, token, remaining ms, companion, …}.
	scanScript = voting.NewScript("lock.scan", voting.Vote, `
local page = redis.call('SCAN', ARGV[1], 'MATCH', ARGV[2] .. '*', 'COUNT', 500)
local reply = {page[1]}
for _, name in ipairs(page[2]) do
  local key = string.sub(name, #ARGV[2] + 1)
  local token, companion = redis.pcall('GET', key), redis.pcall('GET', name)
  if type(token) == 'string' and type(companion) == 'string' then
    reply[#reply+1] = key
    reply[#reply+1] = token
    reply[#reply+1] = redis.call('PTTL', key)
    reply[#reply+1] = companion
  end
end
return reply
`)
)

// Scripts has all scripts that an Engine runs.
var Scripts = []*voting.Script{
	acquireScript, acquireOrExtendScript, extendScript, prolongScript, regainScript, labelScript, releaseScript, queryScript, fenceScript,
	scanScript,
}

// scriptKeys returns the keys of a call: each lock, followed by its companion.
func scriptKeys(keys []string) []string {
	all := make([]string, 0, 2*len(keys))
	for _, k := range keys {
		all = append(all, k, companionPrefix+k)
	}
	return all
}

func millis(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

// reading is one server's state of one lock.
type reading struct {
	token string
	held  bool
	// lease is the remaining TTL on the server. The client cannot rely on the last part of it, the pad.
	lease     time.Duration
	companion companion
}

// left returns the remaining time for which the holder can rely on the lock, according to this server.
func (r reading) left() time.Duration { return max(r.lease-r.companion.pad, 0) }

// readings parses the three values that scripts return for each key.
func readings(values []voting.Value, keys int) []reading {
	all := make([]reading, keys)
	for i := range all {
		if len(values) < 3*(i+1) {
			break
		}
		v := values[3*i:]
		all[i] = reading{token: v[0].Text, held: !v[0].Null, lease: time.Duration(v[1].Int) * time.Millisecond, companion: parseCompanion(v[2].Text)}
	}
	return all
}
