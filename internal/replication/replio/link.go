package replio

import (
	"cmp"
	"context"
	"net"
	"strings"
	"time"

	"ringmain/internal/hostname"
	"ringmain/internal/remote"
	"ringmain/internal/remote/erase"
	"ringmain/internal/replication/replset"
	"ringmain/internal/serverinfo"
)

// This file looks at a replica's link from both ends, and replaces it.

// resumeTime is how long a new link gets to resume, before the primary's end of the old one is left to its repl-timeout.
const resumeTime = time.Second

// nowhere is an address at which no server can listen.
const nowhere = "127.0.0.1:0"

// linksOf returns the ids of a primary's links from the replica at an address, and the result of InspectLink. A link with a login from
// before Ringmain may be this replica's, so it counts for end.
func linksOf(primary remote.Asker, address string) (own []string, end replset.LinkEnd, err error) {
	list, err := primary.Text("CLIENT", "LIST", "TYPE", "replica")
	if err != nil {
		return nil, 0, err
	}
	end = replset.NoLink
	for c := range serverinfo.Clients(list) {
		isOwn := c.User == userOf(address)
		if isOwn {
			own = append(own, c.ID)
		}
		switch {
		case !isOwn && strings.HasPrefix(c.User, replicaUser):
		case !c.AwaitsSocket || !isOwn:
			end = replset.OpenLink
		case end == replset.NoLink:
			end = replset.BlockedLink
		}
	}
	return own, end, nil
}

func closeLinks(primary remote.Asker, ids []string) (err error) {
	for _, id := range ids {
		err = cmp.Or(err, primary.Do("CLIENT", "KILL", "ID", id))
	}
	return err
}

func (s *Servers) relink(ctx context.Context, op replset.Relink) (r replset.Result) {
	replica, primary := s.at(ctx, op.Replica.Address), s.at(ctx, op.Primary.Address)
	upstream := op.Replica.Upstream
	if !op.IsOpen || upstream == nowhere {
		var list upstreams
		if list, r.Err = findUpstreams(hostname.System, primary, op.Primary.Address, op.Replica.Address, op.Route); r.Err != nil {
			return r
		}
		if upstream != nowhere { // otherwise, the last reconnect has failed halfway
			r.Failure.Why = s.diagnose(replica, primary, op, list)
		}
		upstream = list.after(upstream)
		r.Failure.IsBestAddress, r.Failure.EndsRound = op.Replica.Upstream == list.best, upstream == list.addresses[0]
	}
	old, _, err := linksOf(primary, op.Replica.Address)
	if r.Err = cmp.Or(err, s.renewLogin(ctx, op.Replica, op.Primary)); r.Err != nil {
		return r
	}
	defer s.pin(op.Replica.Address, op.Replica.RunID)()
	switch again := poll(replica, op.Replica.Address); {
	case again.Err != nil:
		r.Err = again.Err
	case !again.IsStillAt(&op.Replica):
		r.Skipped = true
	case again.Linked:
		r.Err = s.resume(ctx, op, old)
	default: // a dead link would block the primary's next copy
		if op.IsOpen {
			r.Err = closeLinks(primary, old)
		}
		if r.Err == nil {
			r.Err = reconnect(replica, again.Upstream, upstream)
		}
	}
	return r
}

// resume closes a link that has carried the stream. The primary's end, which is among the links with the ids in old, goes last, because
// it keeps the backlog from being trimmed.
func (s *Servers) resume(ctx context.Context, op replset.Relink, old []string) error {
	const pause = 20 * time.Millisecond
	replica := s.at(ctx, op.Replica.Address)
	if err := replica.Do("CLIENT", "KILL", "TYPE", "master"); err != nil {
		return err
	}
	for until := s.Now().Add(resumeTime); s.Sleep(ctx, pause) && s.Now().Before(until); {
		if found := poll(replica, op.Replica.Address); found.Linked || found.Syncing {
			return closeLinks(s.at(ctx, op.Primary.Address), old)
		}
	}
	return nil
}

// reconnect ends the handshake or the full copy of a replica that follows the address from, and makes it connect to the address to. It
// keeps its data and its position in the stream, unlike after REPLICAOF NO ONE.
func reconnect(replica remote.Asker, from, to string) error {
	if from == to { // Redis ignores a REPLICAOF that changes nothing
		if err := reconnect(replica, "", nowhere); err != nil {
			return err
		}
	}
	host, port, err := net.SplitHostPort(to)
	if err != nil {
		return err
	}
	return erase.Server{Durable: true, Send: replica.Do}.Replicate(erase.Replicated, host, port)
}
