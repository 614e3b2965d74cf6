package pools

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/api"
	"ringmain/internal/pace"
	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
)

// A pool that is not managed warns of a record on its servers, if that has not prevented its start (start_others.go). The same
// goes for the note on a retired server, until a reload shows that an operator wants the server there, and deletes the note.

const (
	// recordDelay lets a start or a reload settle before the servers are asked. The pause doubles up to maxRecordDelay while a
	// server does not answer, or has a record.
	recordDelay    = 500 * time.Millisecond
	maxRecordDelay = time.Minute
	// recordPages is how many pages of keys are searched for the record.
	recordPages = 10
	// recordScript returns the value of the key ARGV[1], or "" if it has none or the account may not read it.
	recordScript = `if redis.acl_check_cmd and not redis.acl_check_cmd('GET', ARGV[1]) then return '' end
local value = redis.pcall('GET', ARGV[1])
return type(value) == 'string' and value or ''`
)

// watchRecords looks for records after the start and after each reload, until ctx ends.
func (all *Pools) watchRecords(ctx context.Context) error {
	delay := recordDelay
	var without map[api.Server]bool // the servers that have none, since the latest reload
	hasReloaded := false
	for due := all.world.Clock() + delay; ; {
		reloaded := all.world.Wait(ctx, due, all.reloaded)
		switch {
		case ctx.Err() != nil:
			return nil
		case reloaded:
			hasReloaded = true
			without = nil
			delay = recordDelay
		default:
			first := without == nil
			if first {
				without = map[api.Server]bool{}
			}
			delay = min(2*delay, maxRecordDelay)
			if all.findRecords(ctx, without, first, hasReloaded) {
				due = pace.Never
				continue
			}
		}
		due = all.world.Clock() + delay
	}
}

// findRecords asks the servers that are not in the set without, and reports whether all are in it now. It logs new findings, or all if again is set.
// If dropsNotes is set, it deletes the notes of retired servers.
func (all *Pools) findRecords(ctx context.Context, without map[api.Server]bool, again, dropsNotes bool) (done bool) {
	s := all.current.Load()
	done = true
	for name, p := range inOrder(s.pools) {
		if cfg := p.Config(); cfg.IsManaged() || cfg.Embedded > 0 || cfg.ByCluster() {
			continue
		}
		if p.sidecar != nil && p.sidecar.KnowsRecord() {
			p.withRecord.Store(nil)
			continue
		}
		members := slices.DeleteFunc(p.members(), func(m member) bool {
			return m.Name == "" || m.replica || without[api.Server{Pool: name, Node: m.Name}] || s.manages(m.Address)
		})
		found, errs := make([]bool, len(members)), make([]error, len(members))
		direct.Each(all.world, members, func(i int) { found[i], errs[i] = p.hasRecord(ctx, members[i], dropsNotes) })
		before := p.recorded()
		var nodes []string
		for i, m := range members {
			switch {
			case found[i], errs[i] != nil && slices.Contains(before, m.Name):
				nodes = append(nodes, m.Name)
			case errs[i] == nil:
				without[api.Server{Pool: name, Node: m.Name}] = true
				continue
			}
			done = false
		}
		p.withRecord.Store(&nodes)
		if len(nodes) > 0 && (again || !slices.Equal(nodes, before)) {
			p.log.Warn("the pool is not managed, but its servers have the record of a managed pool: "+api.RecordAdvice, "nodes", nodes)
		}
	}
	return done
}

// manages reports whether a managed pool has a server at an address.
func (s *version) manages(address string) bool {
	for _, p := range s.pools {
		if p.Config().IsManaged() && p.hasAddress(address) {
			return true
		}
	}
	return false
}

// recorded returns the nodes that have a record although the pool is not managed.
func (p *pool) recorded() []string {
	if nodes := p.withRecord.Load(); nodes != nil {
		return *nodes
	}
	return nil
}

// hasRecord reports whether a server has the record of a durable pool, or of a cache with the usual refuge. A refusal counts as no.
func (p *pool) hasRecord(ctx context.Context, m member, dropsNotes bool) (found bool, err error) {
	if m.label() != "up" || m.Address == "" {
		return false, errors.New("the server is down")
	}
	err = p.access.Load().Do(ctx, m.Address, func(client redisconn.Client) error {
		info, err := client.Info(ctx, "keyspace").Result()
		for _, database := range []int{0, p.Config().RefugeDatabase} {
			if err == nil && !found && serverinfo.Info(info).Keys(database) > 0 {
				found, err = hasMarker(ctx, client, database, dropsNotes)
			}
		}
		return err
	})
	if direct.IsUnsupported(err) {
		return false, nil
	}
	return found, err
}

// readMarker returns the marker or the note in a database, or "". isUnread is set if one is listed, but the server runs no scripts. It
// sends no command on the key, which a server would refuse and log if the account may not read it. It scans first, because the script
// counts as a read in the server's statistics.
func readMarker(ctx context.Context, client redisconn.Client, database int) (text string, isUnread bool, _ error) {
	var isListed bool
	for page, err := range direct.Scan(ctx, client, database, state.MarkerKey) {
		if isListed = len(page.Keys) > 0; err != nil || !isListed && page.Last {
			return "", false, err
		}
		if isListed || page.Number == recordPages {
			break
		}
	}
	var reply *redis.Cmd
	err := direct.InDatabase(ctx, client, database, func(p redis.Pipeliner) { reply = p.Eval(ctx, recordScript, nil, state.MarkerKey) })
	if direct.IsUnsupported(err) {
		return "", isListed, nil
	}
	if err != nil {
		return "", false, err
	}
	text, err = reply.Text()
	return text, false, err
}

// hasMarker looks for a marker or a note, see findRecords.
func hasMarker(ctx context.Context, client redisconn.Client, database int, dropsNotes bool) (bool, error) {
	text, isUnread, err := readMarker(ctx, client, database)
	if err != nil || !dropsNotes || !state.IsNote(text) {
		return text != "" || isUnread, err
	}
	return false, direct.InDatabase(ctx, client, database, func(p redis.Pipeliner) {
		_ = direct.Eraser(ctx, p).Own(state.NoticeKey) // the pipeline has the errors
		_ = direct.Eraser(ctx, p).Own(state.RosterKey)
		_ = direct.Eraser(ctx, p).Own(state.MarkerKey)
	})
}
