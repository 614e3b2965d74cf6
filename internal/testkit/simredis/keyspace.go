package simredis

import (
	"cmp"
	"hash/fnv"
	"slices"
	"strconv"
	"strings"
)

// scanPosition returns the position of a key in the order of SCAN. The position is never 0, because clients send the
// cursor 0 to begin a scan.
func scanPosition(key string) uint64 {
	h := fnv.New32a()
	_, _ = h.Write([]byte(key))
	return uint64(h.Sum32()>>1) + 1
}

// keys returns the keys of a database that have not expired, in the order of SCAN.
func (s *Server) keys(db int) []string {
	var all []string
	for key, v := range s.dbs[db] {
		if !v.expired(s.now()) {
			all = append(all, key)
		}
	}
	slices.SortFunc(all, func(a, b string) int {
		return cmp.Or(cmp.Compare(scanPosition(a), scanPosition(b)), strings.Compare(a, b))
	})
	return all
}

// scanOptions are the options of SCAN.
type scanOptions struct {
	pattern, kind string
	count         int
}

// scanOptions parses the options of SCAN.
func (c *client) scanOptions(words [][]byte) (o scanOptions, fault string) {
	o = scanOptions{pattern: "*", count: 10}
	if len(words)%2 != 0 {
		return o, errSyntax
	}
	for ; len(words) > 0; words = words[2:] {
		switch strings.ToLower(string(words[0])) {
		case "match":
			o.pattern = string(words[1])
		case "type":
			o.kind = strings.ToLower(string(words[1]))
		case "count":
			n, ok := integer(words[1])
			if !ok {
				return o, errInteger
			}
			if n < 1 {
				return o, errSyntax
			}
			o.count = int(min(n, 1<<20))
		default:
			return o, errSyntax
		}
	}
	return o, ""
}

// runScan implements SCAN. The cursor is the position at which the scan continues.
func runScan(c *client, args [][]byte) {
	cursor, err := strconv.ParseUint(string(args[1]), 10, 64)
	if err != nil {
		c.fail("ERR invalid cursor")
		return
	}
	o, fault := c.scanOptions(args[2:])
	if fault != "" {
		c.fail(fault)
		return
	}
	var found []string
	last, seen := uint64(0), 0 // position of the previous key, and number of keys so far
	for _, key := range c.s.keys(c.db) {
		at := scanPosition(key)
		if at < cursor {
			continue
		}
		if seen >= o.count && at > last { // keys with the same position are returned together
			c.scanned(last+1, found)
			return
		}
		last = at
		seen++
		if matches(o.pattern, key) && (o.kind == "" || o.kind == c.s.dbs[c.db][key].kind()) {
			found = append(found, key)
		}
	}
	c.scanned(0, found)
}

// scanned sends the reply to SCAN. cursor is the position at which the next SCAN continues.
func (c *client) scanned(cursor uint64, keys []string) {
	c.array(2)
	c.text(strconv.FormatUint(cursor, 10))
	c.array(len(keys))
	for _, key := range keys {
		c.text(key)
	}
}

func runKeys(c *client, args [][]byte) {
	found := slices.DeleteFunc(c.s.keys(c.db), func(key string) bool { return !matches(string(args[1]), key) })
	c.array(len(found))
	for _, key := range found {
		c.text(key)
	}
}

func runRandomKey(c *client, _ [][]byte) {
	if key, ok := c.s.randomKey(c.db); ok {
		c.text(key)
	} else {
		c.null()
	}
}

func (s *Server) randomKey(db int) (key string, ok bool) {
	all := s.keys(db)
	if len(all) == 0 {
		return "", false
	}
	return all[s.rng.IntN(len(all))], true
}

// Evict removes a random key from any database, as a server that is out of memory does. If there are no keys, it returns false.
func (s *Server) Evict() (db int, key string, ok bool) {
	first := s.rng.IntN(databases)
	for i := range databases {
		db = (first + i) % databases
		if key, ok = s.randomKey(db); ok {
			s.Remove(db, key)
			return db, key, true
		}
	}
	return 0, "", false
}

// Remove removes a key directly, without a command.
func (s *Server) Remove(db int, key string) {
	delete(s.dbs[db], key)
	s.changed(nil, place{db, key})
	s.propagate()
}
