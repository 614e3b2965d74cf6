// Package record defines how the proxies of a fleet record the keys that clients read or write while their owner is out. Event
// loops add to a record, and the coordinator begins, reads and shortens it. See "The record" in ../../topology/DESIGN.md.
//
// Each refuge has its own part of a record, in one key. The key is a hash whose fields are the names, or a string with
// the reason why names are missing. Only Begin creates the key, so its eviction is noticed.
package record

import "strconv"

// Key returns the key of the record for the server in this slot.
func Key(slot int) string { return "__ringmain:record:" + strconv.Itoa(slot) }

// Room is the first field of the hash, and no possible name of a client's key. Its value is how many bytes are left. A name
// counts 48 bytes more than its length.
const Room = "__ringmain:room"

// The reasons why a record is incomplete.
const (
	Flushed    = "a client has flushed the pool in the meantime"
	TooLarge   = "too many keys were used in the meantime"
	Undeclared = "a script may have used undeclared keys in the meantime"
	Searched   = "a client has searched for keys in the meantime"
	// Refused is followed by the server's error.
	Refused = "a server has refused to record the keys that were used in the meantime: "
)

// Begin is the script that starts the empty record KEYS[1], with room for ARGV[1] bytes. Like Void, it works on a full
// server, because Redis lets a script that has written exceed maxmemory.
const Begin = `redis.call('UNLINK', KEYS[1])
return redis.call('HSET', KEYS[1], '` + Room + `', ARGV[1])`

// Add is the script that adds the names in ARGV to the record KEYS[1]. Unless it returns an error, the record has the
// names, or is incomplete.
const Add = `local function add()
local room = redis.call('HGET', KEYS[1], '` + Room + `')
if not room then return end
for _, name in ipairs(ARGV) do
room = room - redis.call('HSETNX', KEYS[1], name, '') * (#name + 48)
if room < 0 then return '` + TooLarge + `' end
end
redis.call('HSET', KEYS[1], '` + Room + `', room)
end
local ok, why = pcall(add)
if not ok then
if type(redis.pcall('GET', KEYS[1])) ~= 'table' then return 1 end
why = '` + Refused + `' .. (type(why) == 'table' and why.err or why)
end
if why then
redis.call('UNLINK', KEYS[1])
redis.call('SET', KEYS[1], why)
end
return 1`

// Remove is the script that takes the names in ARGV off the record KEYS[1], and gives their room back. Their keys must have been
// deleted on the returning server.
const Remove = `local room = redis.call('HGET', KEYS[1], '` + Room + `')
if not room then return 0 end
for _, name in ipairs(ARGV) do
room = room + redis.call('HDEL', KEYS[1], name) * (#name + 48)
end
redis.call('HSET', KEYS[1], '` + Room + `', room)
return 1`

// Void is the script that marks the records in KEYS as incomplete, for the reason ARGV[1].
const Void = `for _, key in ipairs(KEYS) do
if redis.call('UNLINK', key) == 1 then redis.call('SET', key, ARGV[1]) end
end
return redis.status_reply('OK')`
