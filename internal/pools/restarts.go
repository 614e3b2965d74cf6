package pools

import (
	"context"
	"slices"
	"time"

	"ringmain/internal/serverinfo"
)

// noticeRestart is called after each successful probe. It logs with which data the server is back after a restart.
// p.mu must be locked.
func (h *checks) noticeRestart(ctx context.Context, slot int, p *prober) {
	found := p.Found()
	if found.RunID == p.runID || found.RunID == "" {
		return
	}
	first := p.runID == ""
	p.runID = found.RunID
	// A replica takes its data from its primary, and a pool that reroutes empties the server.
	if h.pool.Config().Reroutes() || found.Replica || found.Moved {
		return
	}
	if first && found.Uptime() > h.pool.all.world.Now().Sub(p.made)+time.Second { // it was running before its checks began
		return
	}
	log := h.pool.log.With("node", p.server.Name, "address", p.server.Address)
	info, err := p.Info(ctx)
	loaded := serverinfo.Info(info).Text("rdb_last_load_keys_loaded") // since Redis 7
	switch {
	case h.pool.rerouter != nil && slices.Contains(h.pool.rerouter.Layout().Vacated, slot): // all keys there are swept
	case first && (loaded == "" || loaded == "0"): // nothing shows that this is not its first start
	case err != nil:
		log.Warn("server has restarted, and does not say with which data: if it has loaded a dump, clients can read old values", "cause", err)
	case serverinfo.Info(info).Text("aof_enabled") == "1":
		log.Info("server has restarted with the data of its append-only file")
	case loaded == "0" || loaded == "" && len(slices.Collect(serverinfo.Info(info).Databases())) == 0:
		log.Info("server has restarted without data")
	case loaded == "":
		log.Warn("server has restarted, and has keys: if they are from a dump, clients can read old values and deleted keys. " + dumpAdvice)
	default:
		log.Warn("server has restarted with data from a dump: changes since the dump are lost, so clients can read old values and deleted keys. "+dumpAdvice, "keys", loaded)
	}
}

const dumpAdvice = "Keep the keys if they are the only copies, or if the server saved the dump when it stopped. " +
	"If it is only a cache, FLUSHALL there deletes them all"
