package replio

import (
	"cmp"
	"context"
	"net"
	"strconv"

	"ringmain/internal/hostname"
	"ringmain/internal/remote"
	"ringmain/internal/remote/erase"
	"ringmain/internal/replication/replset"
	"ringmain/internal/state"
)

// This file has the commands that change a server's role or its login.

// replicaUser begins the names of the accounts with which replicas log in on their primary. No saved password stays in use, so a
// primary that has been restarted lets no replica copy its older data.
const replicaUser = "ringmain-replica-"

// userOf returns the name of the account for the replica at an address.
func userOf(address string) string { return replicaUser + state.ShortHash(address) }

// pin makes the calls to a server fail if it has restarted. A new process has other data, and would log in as the default user, which
// any primary accepts.
func (s *Servers) pin(address, runID string) (unpin func()) {
	s.Pin(address, runID)
	return func() { s.Pin(address, "") }
}

// closeEarlier closes the connections of a sole proxy's predecessors to a server.
func (s *Servers) closeEarlier(ask remote.Asker) error {
	if s.Earlier == nil {
		return nil
	}
	list, err := ask.Text("CLIENT", "LIST")
	for _, conn := range s.Earlier(list) {
		err = cmp.Or(err, ask.Do("CLIENT", "KILL", "ID", conn.ID))
	}
	return err
}

func (s *Servers) closeEarlierIf(wanted bool, ask remote.Asker) error {
	if !wanted {
		return nil
	}
	return s.closeEarlier(ask)
}

func (s *Servers) promote(ask remote.Asker) error {
	if err := s.closeEarlier(ask); err != nil {
		return err
	}
	return ask.Do("REPLICAOF", "NO", "ONE")
}

func (s *Servers) disarm(ask remote.Asker, op replset.Disarm) error {
	defer s.pin(op.Address, op.RunID)()
	if err := ask.Do("CONFIG", "SET", "masteruser", userOf(op.Address), "masterauth", s.Secret()); err != nil {
		return err
	}
	return ask.Do("CONFIG", "REWRITE")
}

func (s *Servers) renewLogin(ctx context.Context, replica, primary replset.Status) error {
	user := userOf(replica.Address)
	password := s.Secret()
	onPrimary := s.at(ctx, primary.Address)
	// Valkey sends SYNC if it gets its copy on a second connection.
	if err := onPrimary.Do("ACL", "SETUSER", user, "reset", "on", ">"+password, "+psync", "+sync", "+replconf", "+ping"); err != nil {
		return err
	}
	if again := poll(onPrimary, primary.Address); again.RunID != primary.RunID {
		return cmp.Or(again.Err, replset.ErrRestarted)
	}
	defer s.pin(replica.Address, replica.RunID)()
	ask := s.at(ctx, replica.Address)
	if err := s.closeEarlier(ask); err != nil {
		return err
	}
	return ask.Do("CONFIG", "SET", "masteruser", user, "masterauth", password)
}

func (s *Servers) attach(ctx context.Context, op replset.Attach) (r replset.Result) {
	var upstream string
	if upstream, r.Err = chooseUpstream(hostname.System, s.at(ctx, op.Primary.Address), op); r.Err != nil {
		return r
	}
	if r.Err = s.renewLogin(ctx, op.Replica, op.Primary); r.Err != nil {
		return r
	}
	defer s.pin(op.Replica.Address, op.Replica.RunID)()
	ask := s.at(ctx, op.Replica.Address)
	if op.Shield {
		if r.Err = ask.Do("CONFIG", "SET", replset.ShieldSetting, replset.ShieldValue); r.Err != nil {
			return r
		}
		r.Shielded = true
	}
	r.Status, r.Err = follow(ask, op, upstream)
	return r
}

// follow makes a server a replica of the primary at upstream. The result has its counters from the time before.
func follow(ask remote.Asker, op replset.Attach, upstream string) (before replset.Status, err error) {
	host, port, err := net.SplitHostPort(upstream)
	if err != nil {
		return before, err
	}
	replicate := func() error { return erase.Server{Durable: true, Send: ask.Do}.Replicate(erase.Replicated, host, port) }
	before = op.Replica
	if op.FullCopy {
		if before = forgetStream(ask, op, replicate); before.Err != nil {
			return before, before.Err
		}
	}
	if err := replicate(); err != nil {
		return before, err
	}
	// A delayed write from its time as the primary must not be executed when it is the primary again.
	if err := ask.Do("CLIENT", "KILL", "TYPE", "normal"); err != nil {
		return before, err
	}
	if op.MayEvict && !before.IsReplica {
		after := poll(ask, op.Replica.Address)
		before.Counters.Evicted = after.Counters.Evicted
		err = after.Err
	}
	return before, err
}

func (s *Servers) dropName(ctx context.Context, op replset.DropName) error {
	defer s.pin(op.Replica.Address, op.Replica.RunID)()
	ask := s.at(ctx, op.Replica.Address)
	at, err := directLink(ask, s.at(ctx, op.Primary.Address))
	if !at.IsValid() {
		return err
	}
	return erase.Server{Durable: true, Send: ask.Do}.Replicate(erase.Replicated, at.Addr().String(), strconv.Itoa(int(at.Port())))
}

// forgetStream gives a server a replication ID that no other one knows, so that it needs a full copy. It returns what the server says
// afterwards. Only the promotion of a replica does that, so replicate may have to make it one.
func forgetStream(ask remote.Asker, op replset.Attach, replicate func() error) replset.Status {
	var err error
	if op.ViaReplica {
		err = replicate()
	}
	if err == nil {
		err = ask.Do("REPLICAOF", "NO", "ONE")
	}
	if err != nil {
		return failed(op.Replica.Address, err)
	}
	return poll(ask, op.Replica.Address)
}

// release detaches the replica at an address if Ringmain has attached it, even if it is out now.
func release(replica, primary remote.Asker, address string) error {
	user, err := replica.Setting("masteruser")
	if user == userOf(address) {
		err = replica.Do("REPLICAOF", "NO", "ONE")
	}
	return cmp.Or(primary.Do("ACL", "DELUSER", userOf(address)), err)
}
