package simtest

import (
	"slices"
	"strconv"

	"ringmain/internal/state/record"
	"ringmain/internal/testkit/history"
	"ringmain/internal/topology"
	"ringmain/proxy/fanout"
	"ringmain/resp"
)

// refuge is the refuge_database of all simulated caches.
const refuge = 15

// defineRecordScripts gives a model server the scripts of package record, and those that flush it and keep records. A record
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
				room -= roomFor(name, call("hsetnx", key, string(name), ""))
			}
			call("hset", key, record.Room, strconv.Itoa(room))
		}
		return []byte(":1\r\n")
	})
	host.DefineScript(record.Remove, func(call func(...string) []byte, keys, names [][]byte) []byte {
		key := string(keys[0])
		if text, found := resp.Bulk(call("hget", key, record.Room)); found {
			room, _ := strconv.Atoi(string(text))
			for _, name := range names {
				room += roomFor(name, call("hdel", key, string(name)))
			}
			call("hset", key, record.Room, strconv.Itoa(room))
		}
		return []byte(":1\r\n")
	})
	host.DefineScript(record.Void, func(call func(...string) []byte, keys, argv [][]byte) []byte {
		for _, key := range keys {
			call("set", string(key), string(argv[0]), "xx")
		}
		return []byte("+OK\r\n")
	})
	host.DefineScript(fanout.FlushHome, flushHome)
	host.DefineScript(topology.FlushRefuge, func(call func(...string) []byte, keys, argv [][]byte) []byte {
		var restore [][]string
		for _, key := range argv[min(2, len(argv)):] {
			if reason, ok := resp.Bulk(call("get", string(key))); ok {
				restore = append(restore, []string{"set", string(key), string(reason)})
			} else if scanned, ok := history.Parse(call("hscan", string(key), "0")).([]any); ok {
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

// roomFor returns the room that a name takes or frees, by the reply to the command that has added or removed it.
func roomFor(name, reply []byte) int {
	n, _ := resp.Integer(reply)
	return int(n) * (len(name) + 48)
}

// flushRefuge is the script topology.FlushRefuge for the model servers: it flushes the refuge, but
// keeps or replaces the marker.
func flushRefuge(call func(...string) []byte, keys, argv [][]byte) []byte {
	marker := string(argv[0])
	if marker == "" {
		kept, _ := resp.Bulk(call("get", string(keys[0])))
		marker = string(kept)
	}
	call("flushdb", "async")
	if marker != "" {
		call("set", string(keys[0]), marker)
	}
	return []byte(":1\r\n")
}

// flushHome is the script fanout.FlushHome for the model servers: it executes FLUSHALL or FLUSHDB, but
// keeps Ringmain's own keys, and marks the records as incomplete.
func flushHome(call func(...string) []byte, keys, argv [][]byte) []byte {
	flush := []string{string(argv[2])}
	for _, arg := range argv[3:] {
		flush = append(flush, string(arg))
	}
	call("select", string(argv[0]))
	kept := map[string]string{}
	for i, key := range keys {
		if isRecord := i >= 4; isRecord && string(call("exists", string(key))) == ":1\r\n" {
			kept[string(key)] = record.Flushed
		} else if value, ok := resp.Bulk(call("get", string(key))); ok {
			kept[string(key)] = string(value)
		}
	}
	call(flush...)
	if flush[0] == "FLUSHDB" {
		call("select", string(argv[1]))
		call(flush...)
		call("select", string(argv[0]))
	}
	for _, key := range keys {
		if value, ok := kept[string(key)]; ok {
			call("set", string(key), value)
		}
	}
	return []byte("+OK\r\n")
}
