package pools

import (
	"context"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
	"ringmain/internal/topology/coordination"
)

// This file has what a Sidecar asks its servers. Reading a plan counts as a miss in their statistics, and they log it if the account
// may not. So the health checks only ask whether a server has the script that writes plans.

// noticeDigest is that of state.PutNotice.
var noticeDigest = redis.NewScript(state.PutNotice).Hash()

// maxMissedLooks is after how many successful probes a server is used although no look has succeeded, unless it gives a hint.
const maxMissedLooks = 10

// probed is called after each successful probe of a URL, with p.mu locked. It makes Run look if there is a reason.
func (s *Sidecar) probed(ctx context.Context, p *prober) {
	hint := false
	if !p.givesNoHints {
		var err error
		hint, err = p.HasScript(ctx, noticeDigest)
		p.givesNoHints = direct.IsFinalRefusal(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	address, idle := p.server.Address, s.world.Clock()-s.looked
	isNews := hint && !s.hinted[address]
	s.hinted[address] = hint
	isAwaited := !s.cleared[address] && (len(s.cleared) > 0 || s.problem.Text == "")
	if isAwaited && s.followed == nil && !hint {
		if s.missed[address]++; s.missed[address] > maxMissedLooks {
			s.cleared[address] = true
			s.closed[address] = true
		}
	}
	isBlind := (p.givesNoHints || p.Found().Replica) && !s.closed[address] // a replica gets the plan without the script
	if isNews || isAwaited || hint && idle > lookRetry || isBlind && idle > lookBlind {
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
}

// visitAll returns the visits of the servers that answer, apart from those in refusing, which do not let the account look.
func (s *Sidecar) visitAll(ctx context.Context, addresses []string) (visits []coordination.Visit, refusing []string) {
	ctx, cancel := s.world.WithTimeout(ctx, direct.FirstAnswer)
	defer cancel()
	all, errs := make([]coordination.Visit, len(addresses)), make([]error, len(addresses))
	direct.Each(s.world, addresses, func(i int) {
		all[i].Address = addresses[i]
		errs[i] = s.access.Do(ctx, addresses[i], func(client redisconn.Client) error { return visit(ctx, client, &all[i]) })
	})
	for i, err := range errs {
		if err == nil {
			visits = append(visits, all[i])
		} else if direct.IsFinalRefusal(err) {
			refusing = append(refusing, addresses[i])
		}
	}
	return visits, refusing
}

// visit completes a Visit that has only an address.
func visit(ctx context.Context, client redisconn.Client, v *coordination.Visit) error {
	text, err := client.Info(ctx).Result() // older servers accept only one section
	if err != nil {
		return err
	}
	info := serverinfo.Info(text)
	v.RunID = info.RunID()
	var values []*redis.SliceCmd
	_, err = client.Pipelined(ctx, func(p redis.Pipeliner) error {
		for database := range info.Databases() { // in ascending order
			if database.Number != 0 {
				p.Do(ctx, "SELECT", database.Number)
			}
			values = append(values, p.MGet(ctx, state.NoticeKey, state.MarkerKey))
			v.Databases = append(v.Databases, coordination.Visited{Number: database.Number, Keys: database.Keys})
		}
		return nil
	})
	for i, reply := range values {
		if found := reply.Val(); len(found) == 2 {
			v.Databases[i].Notice, _ = found[0].(string)
			v.Databases[i].Marker, _ = found[1].(string)
		}
	}
	return err
}
