package copies

import (
	"context"
	"errors"
	"slices"

	"ringmain/internal/redisconn"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// checkOwner returns an error if an address of a managed pool leads to a server of others. Skipping it would not do: the node's own
// server may return with old copies. It may select another database.
func (s *copySearch) checkOwner(ctx context.Context, client redisconn.Conn, address string) error {
	i := slices.IndexFunc(s.now.Servers, func(o Server) bool { return o.Pool == s.pool && o.Address == address })
	var why state.Condition
	if i >= 0 {
		why = s.now.Servers[i].Condition
	}
	refuse := func(c state.Condition) error {
		return errors.New("it " + advice.Clause(advice.Subject{Pool: s.pool}, c))
	}
	switch why.Code {
	case state.Stranger, state.QuorumServer, state.OtherPool, state.ReusedByOtherPool, state.TakenByOtherPool:
		if s.remove || s.cfg.IsManaged() { // a reload may turn the pool into one that shares its servers
			return refuse(why)
		}
	}
	if !s.remove {
		return nil
	}
	// The pool has not examined a server that joins, is drained, or has just taken an address.
	if s.cfg.IsManaged() {
		if identity, err := readIn(ctx, client, 0, state.QuorumIdentityKey); err != nil {
			return err
		} else if identity != "" {
			return refuse(state.Condition{Code: state.QuorumServer})
		}
	}
	if now := s.now.Config.Pools[s.pool]; i >= 0 && now != nil && now.Reroutes() && !why.Newcomer {
		marker, err := readIn(ctx, client, now.Refuge(), state.MarkerKey)
		if err == nil && !state.IsMarker(marker, s.pool) {
			return errors.New("it lacks the pool's marker, so another server may have taken its address: try again when ringmain status shows it in use")
		}
		return err
	}
	return nil
}

// readIn returns a string, or "" if it is missing or the server refuses to show it.
func readIn(ctx context.Context, client redisconn.Conn, database int, key string) (value string, err error) {
	if err = client.Select(ctx, database).Err(); err == nil {
		value, err = client.Get(ctx, key).Result()
	}
	if isReply(err) {
		return "", nil
	}
	return value, err
}
