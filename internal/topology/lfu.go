package topology

import (
	"maps"
	"slices"
	"strconv"

	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
	"ringmain/internal/state/record"
)

// Under allkeys-lfu, a new key has a low count, and each eviction samples the few keys of a refuge. So a full server would evict the
// marker, the notice, the roster and the records as often as they are written. This file gives them the highest count.

// raising returns Lua code that gives the KEYS the highest count. If the account lacks OBJECT, DUMP or RESTORE, it touches each key so
// many times instead. SET NX does that for any type, and neither changes the key nor counts as a hit.
func raising(touches int) string {
	return `for _, key in ipairs(KEYS) do
  local count = redis.call('EXISTS', key) == 1 and redis.pcall('OBJECT', 'FREQ', key)
  if count and (type(count) ~= 'number' or count < 250) then
    local dump = type(count) == 'number' and redis.pcall('DUMP', key)
    if type(dump) ~= 'string' or redis.pcall('RESTORE', key, 0, dump, 'REPLACE', 'FREQ', 255).err then
      for _ = 1, ` + strconv.Itoa(touches) + ` do redis.pcall('SET', key, '', 'NX') end
    end
  end
end
`
}

// raiseCounts is the script with which each inspection makes up for the decay of the counts, a client's flush, or a new policy.
var raiseCounts = raising(100) + "return 1"

// setMarker is SET as a script.
const setMarker = `return redis.pcall('SET', KEYS[1], ARGV[1])`

// withRaise has, for each script that creates keys in a refuge, a version that also raises their counts. A second command would come too
// late, because a server evicts between any two.
var withRaise = func() map[string]string {
	all := map[string]string{}
	for _, script := range []string{setMarker, replaceMarker, FlushRefuge, state.PutNotice, state.BeginRoster, record.Begin} {
		all[script] = "local function run()\n" + script + "\nend\nlocal result = run()\n" + raising(2000) + "return result"
	}
	return all
}()

// ForLFU returns the commands that replace one of a Controller's or Coordinator's in a refuge under allkeys-lfu, or nil if it creates no
// key. The last has the same reply. The original script is loaded, too, because other processes look for its digest.
func ForLFU(args []string) [][]string {
	switch {
	case len(args) == 3 && args[0] == "SET" && args[1] == state.MarkerKey:
		return [][]string{{"EVAL", withRaise[setMarker], "1", args[1], args[2]}}
	case args[0] == "EVAL" && withRaise[args[1]] != "":
		return [][]string{{"SCRIPT", "LOAD", args[1]}, slices.Concat([]string{"EVAL", withRaise[args[1]]}, args[2:])}
	}
	return nil
}

// ScriptsForLFU returns the scripts that the servers of a cache get under allkeys-lfu, besides Scripts.
func ScriptsForLFU() []string {
	return slices.AppendSeq([]string{raiseCounts}, maps.Values(withRaise))
}

// renewCounts raises the counts of Ringmain's own keys on a server in use, if it has allkeys-lfu.
func (c *Controller) renewCounts(i int) {
	if c.set.EvictionPolicy == nil || c.set.EvictionPolicy(i) != serverinfo.AllKeysLFU {
		return
	}
	for _, refuge := range c.refuges().List() {
		keys := c.partsOn(i)
		if refuge == c.set.Refuge {
			keys = append(keys, state.MarkerKey, state.NoticeKey, state.RosterKey)
		}
		if len(keys) > 0 {
			_, _ = c.call(i, refuge, slices.Concat([]string{"EVAL", raiseCounts, strconv.Itoa(len(keys))}, keys)...) // the next inspection tries again
		}
	}
}
