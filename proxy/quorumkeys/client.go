// Package quorumkeys executes a session's commands on locks and counters. It has the patterns of these keys, the pending
// commands on them, and WATCH on a lock.
package quorumkeys

import (
	"ringmain/internal/command"
	"ringmain/internal/consensus/misfit"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/resp"
)

// Client executes the commands of one session on quorum keys. It only refers to the state, so it is passed by value.
type Client struct {
	s       *session.Session
	pool    *Pool
	pending *Pending
}

// NewClient returns a Client for the current command.
func NewClient(s *session.Session, pool *Pool, pending *Pending) Client {
	return Client{s, pool, pending}
}

// Configured reports whether there are patterns of quorum keys.
func (c Client) Configured() bool { return c.s.Loop.QuorumKeys != nil }

// Execute executes a command other than WATCH if it has quorum keys. If it has none, handled is false, and the command must
// be executed like any other. If waits is set, the command must be tried again later. watched is the lock that the client
// watches, or nil.
func (c Client) Execute(cmd *command.Command, r *resp.Request, size int, watched *LockWatch) (handled, waits bool) {
	quorumKeys, keys, refusal := c.PatternFor(cmd, r.Args)
	switch {
	case quorumKeys == nil:
		return false, false
	case refusal.Text != "":
		c.Refuse(cmd, refusal)
		return true, false
	}
	return true, !c.execute(quorumKeys, cmd, r, keys, size, watched)
}

// Exec executes the call that stands for a whole transaction. edit turns its reply into the reply to EXEC.
func (c Client) Exec(quorumKeys *session.QuorumKeys, call session.QuorumCall, size int, edit session.Edit) {
	q := c.pool.get()
	q.edit = edit
	c.submit(q, quorumKeys, call, size, false)
}

// execute executes a command whose keys all match the pattern quorumKeys. keys has the positions of these keys.
func (c Client) execute(quorumKeys *session.QuorumKeys, cmd *command.Command, r *resp.Request, keys []int, size int, watched *LockWatch) (done bool) {
	blocks := cmd.Blocks(r.Args)
	if blocks {
		if ok, done := c.s.MayBlock(); !ok {
			return done
		}
	} else if quorumKeys.Kind == session.KindLock && !c.s.CaughtUp() {
		return false
	}
	q := c.pool.get()
	if watched != nil && cmd.ID() == getID && watched.Is(c.s.Client().Database, r.Args[1]) {
		q.lockWatch = watched
	}
	c.submit(q, quorumKeys, c.Call(cmd, r.Args, keys), size, blocks)
	return true
}

// Call returns a command in the form that an Executor expects. keys has the positions of the keys in args.
func (c Client) Call(cmd *command.Command, args [][]byte, keys []int) session.QuorumCall {
	call := session.QuorumCall{Name: cmd.Name, Args: args, Keys: keys, Protocol: c.s.Client().Protocol}
	switch {
	case scripts.ByText(cmd) && c.s.Tenant() == nil:
		c.s.Loop.Scripts.Keep(args[1]) // for a later EVALSHA
	case scripts.ByDigest(cmd):
		call.Text = c.textOf(args[1])
	}
	return call
}

// textOf returns a copy of the script with a digest, or nil. Accounts with a key_prefix share only lock scripts with others.
func (c Client) textOf(digest []byte) []byte {
	if c.s.Tenant() != nil {
		if isLock, _ := c.s.Loop.Scripts.IsLockByDigest(digest); !isLock {
			return nil
		}
	}
	if known := c.s.Loop.Scripts.FindText(digest); known != nil {
		return []byte(known.Body)
	}
	return nil
}

// submit passes a call to the executor. If the command is on a lock or can block, the session waits for its
// reply.
func (c Client) submit(q *request, quorumKeys *session.QuorumKeys, call session.QuorumCall, size int, blocks bool) {
	seq := c.s.OpenQuorumSlot(size)
	if blocks {
		c.s.Block()
	} else if quorumKeys.Kind == session.KindLock {
		c.s.Suspend()
	}
	key := call.Args[call.Keys[0]]
	q.pattern, q.name, q.database = quorumKeys, call.Name, c.databaseOf(call.Name, call.Args)
	q.key = append(q.key, key[:min(len(key), misfit.MaxKey)]...)
	q.submit(c.s, c.pending, quorumKeys.Executor, withNames(call, c.namingDatabase(q.database)), seq)
}
