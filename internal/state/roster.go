package state

import (
	"fmt"
	"strconv"
	"strings"
)

// A roster is a hash. Its field RosterID has the server's run id and an id that is never used again. Each other field names a holder of
// permits, and has its RosterEntry. KEYS[1] of all these scripts is RosterKey.

// RosterID is the field that identifies a roster.
const RosterID = "id"

// RosterEntry is a holder's promise to use no plan of another fleet, and none before Epoch.
type RosterEntry struct {
	Fleet string
	Epoch uint64
	// Client is the id of the connection on which the holder reads the notice, or 0. It only shows whether the holder is alive.
	Client int64
}

// String returns the entry as it is stored.
func (e RosterEntry) String() string { return fmt.Sprintf("%s %d %d", e.Fleet, e.Epoch, e.Client) }

// ParseRosterEntry returns the zero entry if the text is invalid.
func ParseRosterEntry(text string) RosterEntry {
	words := strings.Fields(text)
	if len(words) != 3 {
		return RosterEntry{}
	}
	epoch, _ := strconv.ParseUint(words[1], 10, 64)
	client, _ := strconv.ParseInt(words[2], 10, 64)
	return RosterEntry{words[0], epoch, max(client, 0)}
}

// Follows reports whether the holder has given back its permits for the plans before p.
func (e RosterEntry) Follows(p *Plan) bool { return e.Fleet == p.Fleet && e.Epoch >= p.Epoch }

// rosterHead begins the scripts whose KEYS[2] is NoticeKey, and whose ARGV[1] is a fleet. It returns null unless the server has a valid
// notice of this fleet. It sets id to false unless the roster is valid.
const rosterHead = `local run = string.match(redis.call('INFO', 'server'), 'run_id:(%w+)')
local by, fleet, epoch = string.match(redis.call('GET', KEYS[2]) or '', '^(%w+) (%w+) (%d+) ')
if by ~= run or fleet ~= ARGV[1] then return false end
local id = redis.pcall('HGET', KEYS[1], '` + RosterID + `')
if type(id) ~= 'string' or string.match(id, '^%w+') ~= run then id = false end
`

// BeginRoster is the script that returns the RosterID of a server whose notice has the epoch ARGV[2]. If the roster is not valid, it begins
// an empty one with the id ARGV[3]. It works on a full server, because Redis lets a script that has written exceed maxmemory.
const BeginRoster = rosterHead + `if epoch ~= ARGV[2] then return false end
if id then return id end
id = run .. ' ' .. ARGV[3]
redis.call('UNLINK', KEYS[1])
redis.call('HSET', KEYS[1], '` + RosterID + `', id)
return id`

// ReadRoster is the script that returns the RosterID if the notice and all entries have at least the epoch ARGV[2], and otherwise null.
// It writes nothing, and stops at the first entry that lags.
const ReadRoster = rosterHead + `local least = tonumber(ARGV[2])
if not id or tonumber(epoch) < least then return false end
local cursor = '0'
repeat
  local page = redis.call('HSCAN', KEYS[1], cursor, 'COUNT', 100)
  local list = page[2]
  for i = 1, #list, 2 do
    local of, given = string.match(list[i + 1], '^(%w+) (%d+) ')
    if list[i] ~= '` + RosterID + `' and (of ~= fleet or tonumber(given) < least) then return false end
  end
  cursor = page[1]
until cursor == '0'
return id`

// PruneRoster is the script that removes the holders from ARGV[3] on, and replaces the RosterID ARGV[1] by ARGV[2], which it returns. It
// returns null if the roster has another id, or if it had to delete the roster instead.
const PruneRoster = `if redis.call('HGET', KEYS[1], '` + RosterID + `') ~= ARGV[1] then return false end
local refused = false
for i = 3, #ARGV do refused = refused or type(redis.pcall('HDEL', KEYS[1], ARGV[i])) == 'table' end
if refused or type(redis.pcall('HSET', KEYS[1], '` + RosterID + `', ARGV[2])) == 'table' then
  redis.call('UNLINK', KEYS[1])
  return false
end
return ARGV[2]`

// MaxRosterFields limits a roster to about 1 MiB.
const MaxRosterFields = "10000"

// EnterRoster is the script that gives the holder ARGV[1] the entry ARGV[2]. It returns 1, or 0 if there is no roster. A full server
// takes the entry after a deletion, even one of nothing.
const EnterRoster = `if not redis.call('HGET', KEYS[1], '` + RosterID + `') then
  return redis.call('EXISTS', KEYS[1]) == 0 and 0 or redis.error_reply('ERR the roster has no id')
end
local size = redis.pcall('HLEN', KEYS[1])
if type(size) == 'number' and size >= ` + MaxRosterFields + ` and not redis.call('HGET', KEYS[1], ARGV[1]) then
  return redis.error_reply('ERR the roster is full')
end
if type(redis.pcall('HSET', KEYS[1], ARGV[1], ARGV[2])) == 'table' then
  redis.call('HDEL', KEYS[1], '')
  redis.call('HSET', KEYS[1], ARGV[1], ARGV[2])
end
return 1`

// Arrival names the server whose return was announced last, and the epoch of that plan. Its answers only count for a permit if the
// proxy knew that plan when it asked. So a roster that it had before then lists all who rely on it, however young that is.
type Arrival struct {
	Address string `json:"address"`
	Epoch   uint64 `json:"epoch"`
}
