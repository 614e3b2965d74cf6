package topology

import (
	"fmt"
	"iter"
	"strconv"

	"ringmain/internal/remote"
	"ringmain/internal/scan"
	"ringmain/internal/serverinfo"
	"ringmain/resp"
)

// Each server stores its own keys in the database homeDatabase. Rerouted keys are in the refuge instead.
const homeDatabase = 0

// caller sends commands to the servers, and decodes their replies.
type caller struct{ world lockedWorld }

// call sends a command to a server. If the server replies with an error, call returns this error.
func (c *caller) call(server, database int, args ...string) ([]byte, error) {
	sent := remote.Call{Args: args}
	sent.Reply, sent.Err = c.world.Call(server, database, args...)
	return sent.Result()
}

// callAll makes calls at the same time.
func (c *caller) callAll(calls []remote.Call) { c.world.CallAll(calls) }

// listClients sends CLIENT LIST to the servers in some slots at the same time.
func (c *caller) listClients(slots []int) []remote.Call {
	calls := make([]remote.Call, len(slots))
	for n, i := range slots {
		calls[n] = remote.Call{Server: i, Database: homeDatabase, Args: []string{"CLIENT", "LIST"}}
	}
	c.callAll(calls)
	return calls
}

// callString sends a command, and returns the reply, which must be a string or null. If the reply is null, the result
// is "".
func (c *caller) callString(server, database int, args ...string) (string, error) {
	sent := remote.Call{Args: args}
	sent.Reply, sent.Err = c.world.Call(server, database, args...)
	return sent.Text()
}

// callInteger sends a command, and returns the reply, which must be an integer.
func (c *caller) callInteger(server, database int, args ...string) (int64, error) {
	reply, err := c.call(server, database, args...)
	if err != nil {
		return 0, err
	}
	n, ok := resp.Integer(reply)
	if !ok {
		return 0, fmt.Errorf("%s: %w", args[0], remote.ErrReply)
	}
	return n, nil
}

// callWords sends a command to database 0, and returns the strings in its reply, separated by spaces.
func (c *caller) callWords(server int, args ...string) (string, error) {
	return wordsIn(c.call(server, homeDatabase, args...))
}

// runID asks a server for its run id.
func (c *caller) runID(server int) (string, error) {
	return runIDIn(c.callString(server, homeDatabase, "INFO", "server"))
}

// runIDIn returns the run id in the result of INFO.
func runIDIn(info string, err error) (string, error) {
	if err != nil {
		return "", err
	}
	if id := serverinfo.Info(info).RunID(); id != "" {
		return id, nil
	}
	return "", fmt.Errorf("INFO: %w", remote.ReplyError("the server has no run_id, so its restarts would go unnoticed: use it in a pool that is not managed"))
}

// scan executes a SCAN for about count keys.
func (c *caller) scan(i, database int, cursor string, count int) (keys []string, next string, err error) {
	reply, err := c.call(i, database, "SCAN", cursor, "COUNT", strconv.Itoa(count))
	keys, next, ok := scan.Parse(reply)
	if err == nil && !ok {
		err = remote.ErrReply
	}
	return keys, next, err
}

// scanAll returns the pages of a database, with about deleteBatch keys each.
func (c *caller) scanAll(i, database int) iter.Seq2[scan.Page, error] {
	return scan.Pages("0", func(cursor string) ([]string, string, error) { return c.scan(i, database, cursor, deleteBatch) })
}
