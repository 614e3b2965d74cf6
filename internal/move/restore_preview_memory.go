package move

import (
	"maps"
	"strings"

	"ringmain/internal/serverinfo"
)

// The memory that a file needs is measured as a whole, on the server that has loaded it. The sizes of its keys only divide that among
// the homes.

// weight is the memory of some keys, in bytes.
type weight struct {
	// exact adds up their MEMORY USAGE, as far as that was asked. guessed stands for all else, in proportion only.
	exact, guessed int64
}

func (w *weight) add(more weight) {
	w.exact += more.exact
	w.guessed += more.guessed
}

// A key's entry in its database, and a TTL, take about so many bytes.
const keyCost, ttlCost = 32, 32

// fileFigures is about the server that has loaded a file.
type fileFigures struct {
	// memory is what its stored keys take in all, in bytes. expired keys were not loaded.
	memory, stored, expired int64
	// seen keys have been examined so far, and total is their weight.
	seen  int64
	total weight
	// all has the keys for each home, by its index, and missing those that it lacks.
	all, missing []weight
	// hasElementTTLs is set if a key has elements that expire.
	hasElementTTLs bool
}

func (h *Homing) measureFile(g *party) fileFigures {
	memory, keyspace := g.info("memory"), g.info("keyspace")
	return fileFigures{
		memory: max(0, memory.Number("used_memory")-memory.Number("used_memory_startup")-memory.Number("mem_clients_normal")),
		stored: keyspace.AllKeys(), expired: g.info("persistence").Number("rdb_last_load_keys_expired"), hasElementTTLs: hasElementTTLs(keyspace),
		all: make([]weight, len(h.homes)), missing: make([]weight, len(h.homes)),
	}
}

// note adds a key. isFirst is false if an earlier file has it, too.
func (f *fileFigures) note(home int, w weight, isFirst, isMissing bool) {
	f.seen++
	f.total.add(w)
	if isFirst {
		f.all[home].add(w)
	}
	if isMissing {
		f.missing[home].add(w)
	}
}

// share returns the part of the file's memory that some of its keys take.
func (f *fileFigures) share(w weight) float64 {
	const ownKeys = 4 // Ringmain's, which are never seen
	memory := float64(max(1, f.memory))
	seen := memory * min(1, float64(f.seen+ownKeys)/float64(max(1, f.stored)))
	exact := min(seen, float64(f.total.exact))
	part := func(of, all int64) float64 { return float64(of) / float64(max(1, all)) }
	return (exact*part(w.exact, f.total.exact) + (seen-exact)*part(w.guessed, f.total.guessed)) / memory
}

// needOf returns the memory of a whole file on a home, and the maxmemory that is known to suffice for it.
func (h *Homing) needOf(source, home int, fit Fit) (need, held int64) {
	const emptyServer = 2 << 20
	file, figures := h.files[source], &h.restorePreview.files[source]
	need = figures.memory
	if isAlike := h.encodings[home] != nil && maps.Equal(h.encodings[home], file.Encodings); !isAlike && file.Memory > 0 {
		// The home is more likely to resemble the server that has written the file.
		recorded := file.Memory - max(emptyServer, fit.Limit-fit.Emptied)
		live := float64(figures.stored) / float64(max(1, figures.stored+figures.expired))
		need = max(min(need, file.Memory), int64(float64(recorded)*live))
	}
	limit := file.Limit
	if file.LimitOf == h.homes[home].Node {
		limit = max(fit.Limit, file.Memory*3/4) // a write that doubles a table can exceed the limit by about that much
	}
	switch {
	case file.Memory == 0 || need > file.Memory*3/2: // it has only fitted with other encodings
		return need, need + emptyServer
	case limit > 0:
		return need, min(file.Memory, limit)
	}
	return need, file.Memory
}

// estimate adds the memory of the files to the report about a home.
func (h *Homing) estimate(index int, home *StrayHome) {
	var fit Fit
	if home.Fit != nil {
		fit = *home.Fit
		home.Fit = &fit
	}
	for source := range h.restorePreview.files {
		f := &h.restorePreview.files[source]
		if f.all[index] == (weight{}) {
			continue
		}
		need, held := h.needOf(source, index, fit)
		fit.Largest = max(fit.Largest, h.files[source].Largest)
		home.Bytes += int64(f.share(f.missing[index]) * float64(need))
		fit.All += int64(f.share(f.all[index]) * float64(need))
		fit.Held += int64(f.share(f.all[index]) * float64(held))
	}
}

// measureHome finds how many bytes of keys a home can take below its maxmemory or, without one, on its machine.
func (h *Homing) measureHome(t *party, isEmpty bool) {
	h.c.awaitFreeing(t)
	info := serverinfo.Info(t.do("INFO", "all").text())
	r := room{restores: true}
	if r.readMemory(info, false); !r.limited {
		total := info.Number("total_system_memory")
		if total == 0 {
			return
		}
		r.spare = total - info.Number("used_memory")
	}
	emptied := r.spare
	if !isEmpty {
		emptied += memoryOfKeys(info)
	}
	home := &h.homes[t.index]
	home.Room = new(besideBacklog(r.spare, info))
	home.Fit = &Fit{
		Emptied: besideBacklog(emptied, info), Limit: r.limit, Backlog: backlogOf(info),
		Evicts: r.evicts(), Overdraws: r.refuses && t.mayOverdraw(),
	}
}

// awaitFreeing waits for as long as a server makes progress in freeing the keys of a flush.
func (c *Copier) awaitFreeing(t *party) {
	w := c.host.World
	memory := t.info("memory")
	least, end := memory.Number("used_memory"), w.Clock()+freeTime
	for memory.Number("lazyfree_pending_objects") > 0 && w.Clock() < end && c.failure() == nil {
		w.Wait(c.ctx, w.Clock()+longestSleep, nil)
		c.readReports()
		if memory = t.info("memory"); memory.Number("used_memory") < least {
			least, end = memory.Number("used_memory"), w.Clock()+freeTime
		}
	}
}

// memoryOfKeys estimates what a flush would free.
func memoryOfKeys(info serverinfo.Info) int64 {
	const histogram = 24 << 10 // for each command that was ever used
	bytes := info.Number("used_memory") - histogram*int64(strings.Count(string(info), "latency_percentiles_usec_"))
	for _, stays := range []string{
		"used_memory_startup", "used_memory_scripts", "mem_clients_normal", "mem_clients_slaves", "mem_replication_backlog", "mem_aof_buffer",
	} {
		bytes -= info.Number(stays)
	}
	return max(0, bytes)
}

// besideBacklog returns how much of some free memory remains for keys, while their commands fill the replication backlog.
func besideBacklog(free int64, info serverinfo.Info) int64 {
	unfilled := backlogOf(info) - info.Number("repl_backlog_histlen")
	return max(0, free-max(0, min(unfilled, free/2)))
}

// backlogOf returns the full size of a server's replication backlog, or 0. One without replicas has it for a while after a backup.
func backlogOf(info serverinfo.Info) int64 {
	return info.Number("repl_backlog_active") * info.Number("repl_backlog_size")
}
