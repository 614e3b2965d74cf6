package pools

import (
	"context"
	"slices"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/remote"
	"ringmain/internal/replication/aof"
	"ringmain/internal/serverinfo"
)

// This file shows package aof the servers of a managed pool: readStreams those of nodes with replicas, and the health checks the others.

// tendFile passes on a server's reply to INFO, which was requested at the time asked.
func (p *pool) tendFile(address string, asked time.Time, info serverinfo.Info, ask remote.Asker) {
	view := p.rerouter.View()
	p.files.Tend(aof.Look{
		Address: address, Machine: config.MachineOf(address), Info: info, At: asked,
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
	asked := h.pool.all.world.Now()
	info, err := p.Info(ctx)
	if err != nil {
		return
	}
	p.fileChecked = usage.At
	h.pool.tendFile(address, asked, serverinfo.Info(info), func(args ...string) (reply []byte, err error) {
		err = h.pool.access.Load().Do(ctx, address, func(client redisconn.Client) (err error) {
			reply, err = direct.AskerOf(ctx, client)(args...)
			return err
		})
		return reply, err
	})
}

// CheckFiles looks again at the append-only files that were sound, so that the next status knows of a failure in the last seconds. It
// waits for up to compareTimeout. Any goroutine may call it.
func (all *Pools) CheckFiles(ctx context.Context) {
	called := all.world.Now()
	ctx, cancel := all.world.WithTimeout(ctx, compareTimeout)
	defer cancel()
	all.checkingFiles.Lock() // the calls that wait here share the next looks
	defer all.checkingFiles.Unlock()
	for _, p := range all.current.Load().pools {
		if p.rerouter == nil {
			continue
		}
		var addresses []string
		for _, node := range p.rerouter.Layout().Servers {
			addresses = append(addresses, node.Servers()...)
		}
		addresses = slices.DeleteFunc(addresses, func(address string) bool { return !p.files.WasSoundBefore(address, called) })
		direct.Each(all.world, addresses, func(i int) { p.checkFileAt(ctx, addresses[i]) })
	}
}

func (p *pool) checkFileAt(ctx context.Context, address string) {
	_ = p.access.Load().Do(ctx, address, func(client redisconn.Client) error { // other checks report a server that does not answer
		asked := p.all.world.Now()
		info, err := client.Info(ctx).Result()
		p.tendFile(address, asked, serverinfo.Info(info), direct.AskerOf(ctx, client))
		return err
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
