package quorums

import (
	"cmp"
	"context"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/fleet/patterns"
	"ringmain/internal/pace"
	"ringmain/internal/store"
)

// This file has what a fleet needs from the quorums in order to agree on their patterns.

// defaultTextDeadline limits an operation on a text of a quorum that is no fleet's store.
const defaultTextDeadline = 2 * time.Second

func (all *Quorums) textDeadline(quorum string) time.Duration {
	return cmp.Or(all.textDeadlines[quorum], defaultTextDeadline)
}

// Identity implements patterns.Quorums.
func (all *Quorums) Identity(ctx context.Context, cfg *config.Config, quorum string) (id patterns.Identity) {
	s := all.current.Load()
	q := s.findRunner(quorum)
	if q == nil || q.embedded != nil || q.cfg != cfg.Quorums[quorum] && !hasSameHashes(s.cfg, cfg, quorum) {
		return id
	}
	pace.OnLoop(ctx, all.World, q.loop, func() {
		longer := q.set.LongerTTLs()
		id = patterns.Identity{ID: q.set.RandomName(), Accepts: q.set.Usable() || longer != nil, LongerTTLs: longer}
	})
	return id
}

func hasSameHashes(a, b *config.Config, quorum string) bool {
	return a.SettingsHash(quorum) == b.SettingsHash(quorum) && a.Quorums[quorum].SetHash() == b.Quorums[quorum].SetHash()
}

// Text implements patterns.Quorums.
func (all *Quorums) Text(quorum, name string) store.Register {
	if q := all.current.Load().findRunner(quorum); q == nil || !q.cfg.Persistent() {
		return nil
	}
	return &textRegister{&textStore{all, quorum, all.textDeadline(quorum) + time.Second}, name}
}
