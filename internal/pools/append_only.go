package pools

import (
	"context"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pools/aof"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/remote"
	"ringmain/internal/redisconn"
	"ringmain/internal/serverinfo"
)

// This file shows package aof the servers of a managed pool: readStreams those of nodes with replicas, and the health checks the others.

// tendFile passes on a server's reply to INFO.
func (p *pool) tendFile(address string, info serverinfo.Info, ask remote.Asker) {
	view := p.rerouter.View()
	p.files.Tend(aof.Look{
		Address: address, Machine: config.MachineOf(address), Info: info, At: time.Now(),
		Decides: view == nil || view.Decides, Ask: ask, Log: p.log,
	})
}

// checkFile is called after each successful probe. It looks at a healthy file whenever the server's figures are new. p.mu must be locked.
func (h *checks) checkFile(ctx context.Context, slot int, p *prober) {
	usage, _ := p.Usage()
	address := p.server.Address
	isDue := usage.Saving == string(serverinfo.SavesAppendOnly) && (!usage.At.Equal(p.fileChecked) || p.Found().CannotSave)
	if h.pool.rerouter == nil || !isDue && !h.pool.files.NeedsRewrite(address) || nodeIn(h.pool.rerouter, slot).Replicas != "" {
		return
	}
	info, err := p.Info(ctx)
	if err != nil {
		return
	}
	p.fileChecked = usage.At
	h.pool.tendFile(address, serverinfo.Info(info), func(args ...string) (reply []byte, err error) {
		err = h.pool.access.Load().Do(ctx, address, func(client redisconn.Client) (err error) {
			reply, err = direct.AskerOf(ctx, client)(args...)
			return err
		})
		return reply, err
	})
}

// lacksFirstLooks reports whether a managed pool uses a server whose file it has yet to look at.
func (p *pool) lacksFirstLooks() bool { return len(p.unprobedSlots()) > 0 || p.hasUnreadReplicas() }

// hurryFirstLooks is lacksFirstLooks for any pool, and brings these looks forward.
func (p *pool) hurryFirstLooks() bool {
	if p.rerouter == nil {
		return false
	}
	for _, slot := range p.unprobedSlots() {
		p.checks.monitor.Suspect(slot, false)
	}
	if p.hasUnreadReplicas() {
		p.replicas.wakeUp()
	}
	return p.lacksFirstLooks()
}

func (p *pool) unprobedSlots() (slots []int) {
	for slot := range p.checks.probers {
		if prober := p.checks.probers[slot].Load(); prober != nil && !prober.hasEnded.Load() {
			slots = append(slots, slot)
		}
	}
	return slots
}

func (p *pool) hasUnreadReplicas() bool {
	if !p.watchesReplicas() || len(p.replicatedNodes()) == 0 {
		return false
	}
	p.replicas.mu.Lock()
	defer p.replicas.mu.Unlock()
	return len(p.replicas.readings) == 0
}
