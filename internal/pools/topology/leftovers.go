package topology

import (
	"slices"
	"strings"
	"time"

	"ringmain/resp"
)

const (
	// scanCount is the approximate number of keys that a server examines for each SCAN.
	scanCount = "250"
	// When a change of the list gives keys to other servers, old copies of these keys stay on their previous server.
	// These copies are called leftovers. The Controller deletes leftovers for cleaningTime, and then pauses for at least
	// cleaningPause, so that it can do other work.
	cleaningTime  = 30 * time.Millisecond
	cleaningPause = 30 * time.Millisecond
)

// cleaning says how far the deletion of a server's leftovers has progressed.
type cleaning struct {
	owner     func(key []byte) int
	databases []int // the databases that remain to be cleaned
	cursor    string
	deleted   int // keys
}

// deleteLeftovers deletes the next part of a server's leftovers. When all leftovers are deleted, the list can change again.
func (c *Controller) deleteLeftovers(i int) {
	s := &c.servers[i]
	done, err := c.cleanStep(i)
	switch {
	case err != nil:
		s.cleaning = nil
		c.log(i).Debug("keys that have other servers now are not deleted yet", "cause", err)
	case done:
		deleted := s.cleaning.deleted
		s.leftovers, s.cleaning = false, nil
		if err := c.writeMarker(i, c.epoch); err != nil {
			s.leftovers = true
			return
		}
		// A fleet gets one plan, after the last server. Until then, the plan lists more leftovers than there are, which is safe.
		if !c.set.Shared || !slices.ContainsFunc(c.servers, func(s server) bool { return s.state == up && s.leftovers }) {
			c.serve()
		}
		if deleted > 0 {
			c.log(i).Info("old copies of keys that have other servers now are deleted", "keys", deleted)
		}
	default:
		s.retry = c.world.Now().Add(cleaningPause)
	}
}

// cleanStep continues the deletion for cleaningTime. It returns true if all leftovers are deleted.
func (c *Controller) cleanStep(i int) (done bool, err error) {
	s := &c.servers[i]
	if s.cleaning == nil {
		if s.cleaning, err = c.beginCleaning(i); err != nil {
			return false, err
		}
	}
	for until := c.world.Now().Add(cleaningTime); len(s.cleaning.databases) > 0; {
		if err := c.cleanSome(i, s.cleaning); err != nil {
			return false, err
		}
		if !c.world.Now().Before(until) {
			return false, nil
		}
	}
	runID, err := c.runID(i)
	if err == nil && runID != s.runID { // the server was restarted, perhaps with old data
		s.cleaning = nil
	}
	return err == nil && runID == s.runID, err
}

// beginCleaning closes old connections, so that no delayed command writes leftovers again. Then it finds the databases to
// clean.
func (c *Controller) beginCleaning(i int) (*cleaning, error) {
	if lists, ok := c.world.(Lists); ok {
		if err := lists.CloseOlder(i); err != nil {
			return nil, err
		}
	}
	owner, err := c.set.Owner(c.list())
	if err != nil {
		return nil, err
	}
	info, err := c.callString(i, homeDatabase, "INFO", "keyspace")
	if err != nil {
		return nil, err
	}
	begun := &cleaning{owner: owner, cursor: "0"}
	for line := range strings.Lines(info) {
		if database, _, ok := keysIn(line); ok && database != c.set.Refuge {
			begun.databases = append(begun.databases, database)
		}
	}
	return begun, nil
}

// cleanSome examines about scanCount keys, and deletes those that belong to other servers.
func (c *Controller) cleanSome(i int, progress *cleaning) error {
	database := progress.databases[0]
	reply, err := c.call(i, database, "SCAN", progress.cursor, "COUNT", scanCount)
	if err != nil {
		return err
	}
	cursor, keys, ok := parseScan(reply)
	if !ok {
		return errReply
	}
	keys = slices.DeleteFunc(keys, func(key string) bool { return progress.owner([]byte(key)) == i })
	if len(keys) > 0 {
		if _, err := c.callInteger(i, database, append([]string{"UNLINK"}, keys...)...); err != nil {
			return err
		}
		progress.deleted += len(keys)
	}
	progress.cursor = cursor
	if cursor == "0" { // the database has been searched completely
		progress.databases = progress.databases[1:]
	}
	return nil
}

// parseScan parses the reply to SCAN. ok is false if the reply is invalid.
func parseScan(reply []byte) (cursor string, keys []string, ok bool) {
	n, rest, ok := resp.Array(reply)
	if !ok || n != 2 {
		return "", nil, false
	}
	first, rest, err := resp.Element(rest)
	if err != nil {
		return "", nil, false
	}
	next, ok := resp.Bulk(first)
	n, rest, isArray := resp.Array(rest)
	if !ok || !isArray {
		return "", nil, false
	}
	for range n {
		var element []byte
		if element, rest, err = resp.Element(rest); err != nil {
			return "", nil, false
		}
		key, ok := resp.Bulk(element)
		if !ok {
			return "", nil, false
		}
		keys = append(keys, string(key))
	}
	return string(next), keys, true
}
