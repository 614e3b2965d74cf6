package topology

import (
	"slices"

	"ringmain/internal/move"
	"ringmain/internal/remote/erase"
	"ringmain/internal/serverinfo"
)

// discard counts the strays on all servers in use, and deletes them unless this is a preview. It spares the pending ones, or the conflicts
// of the same rehome could not be deleted without them.
func (e *errand) discard() (*move.Strays, error) {
	c := e.c
	found := &move.Strays{Unsearched: e.unsearched()}
	for _, i := range c.layout().InOrder() {
		if c.servers[i].state != up {
			continue
		}
		found.Sources = append(found.Sources, move.StraySource{Node: c.servers[i].Name})
		if err := e.discardOn(i, found); err != nil {
			return found, err
		}
	}
	return found, nil
}

// discardOn is discard for one server, which is the last source in found.
func (e *errand) discardOn(i int, found *move.Strays) error {
	c := e.c
	board := c.set.Moves.Board
	if !e.order.Preview {
		if err := e.removeStaged(i); err != nil {
			return err
		}
	}
	info, err := c.callString(i, homeDatabase, "INFO", "keyspace")
	if err != nil {
		return c.aboutNode(i, err)
	}
	databases, _ := move.Databases(serverinfo.Info(info))
	board.Update(func(s *move.Status) { s.Total = s.Examined + serverinfo.Info(info).AllKeys() })
	source := len(found.Sources) - 1
	cursor := "0"
	return e.inSteps(func() (work float64, done bool, err error) {
		if board.Cancelled() {
			return 0, false, ErrCancelled
		}
		if len(databases) == 0 {
			return 0, true, nil
		}
		database := databases[0]
		var keys []string
		keys, cursor, err = c.scan(i, database, cursor, board.Batch())
		if err != nil {
			return 0, false, c.aboutNode(i, err)
		}
		if cursor == "0" {
			databases = databases[1:]
		}
		board.Update(func(s *move.Status) { s.Examined += int64(len(keys)) })
		work = float64(len(keys)) * move.ExamineCost
		keys = slices.DeleteFunc(keys, func(key string) bool { return move.Belongs(key, i, e.owner) })
		strays := len(keys)
		keys = slices.DeleteFunc(keys, func(key string) bool { return c.isPending(i, e.owner([]byte(key))) })
		found.Sources[source].Keys += int64(strays)
		found.Sources[source].Waiting += int64(strays - len(keys))
		if len(keys) == 0 {
			return work, false, nil
		}
		for _, key := range keys {
			found.AddExample(source, key)
		}
		if e.order.Preview {
			return work, false, nil
		}
		return work + float64(len(keys))*move.DeleteCost, false, e.erase(erase.Cleaned, i, database, keys)
	})
}
