package simtest

import (
	"slices"
	"strconv"

	"ringmain/internal/pools/record"
	"ringmain/internal/pools/topology"
	"ringmain/internal/testkit/history"
	"ringmain/resp"
)

// defineRecordScripts gives a model server the scripts of package record, and a topology.FlushRefuge that keeps records. A record
// never becomes too large.
func (r *poolRun) defineRecordScripts(host *server) {
	host.DefineScript(record.Begin, func(call func(...string) []byte, keys, argv [][]byte) []byte {
		call("unlink", string(keys[0]))
		return call("hset", string(keys[0]), record.Room, string(argv[0]))
	})
	host.DefineScript(record.Add, func(call func(...string) []byte, keys, names [][]byte) []byte {
		key := string(keys[0])
		if text, found := resp.Bulk(call("hget", key, record.Room)); found && !r.skipsRecord {
			room, _ := strconv.Atoi(string(text))
			for _, name := range names {
				call("hset", key, string(name), "")
			}
			call("hset", key, record.Room, strconv.Itoa(room-1))
		}
		return []byte(":1\r\n")
	})
	host.DefineScript(topology.FlushRefuge, func(call func(...string) []byte, keys, argv [][]byte) []byte {
		var restore [][]string
		for _, key := range argv[min(2, len(argv)):] {
			if scanned, ok := history.Parse(call("hscan", string(key), "0")).([]any); ok {
				for pair := range slices.Chunk(scanned[1].([]any), 2) {
					restore = append(restore, []string{"hset", string(key), pair[0].(string), pair[1].(string)})
				}
			}
		}
		reply := flushRefuge(call, keys, argv)
		for _, command := range restore {
			call(command...)
		}
		return reply
	})
}
