// Package aof has a server rewrite its append-only file after it has failed to write it, because the file may not load until then.
// DESIGN.md has the reasons.
package aof

import (
	"errors"
	"log/slog"
	"maps"
	"sync"
	"time"

	"ringmain/internal/remote"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
	"ringmain/resp"
)

const (
	rewriteCommand = "BGREWRITEAOF"

	// turnTime is how long a server keeps its machine's turn after it was last seen to rewrite.
	turnTime = 3 * time.Second
	// goneTime is how long a server counts as a neighbour after it was last seen.
	goneTime = 2 * time.Minute
	// forgetTime is how long a Watch remembers a server that it does not see.
	forgetTime = 24 * time.Hour
)

// Watch follows the files of a pool's servers. The zero value is ready, and any goroutine may use it.
type Watch struct {
	mu    sync.Mutex
	files map[string]*file // by address
	turns map[string]turn  // by machine
}

// turn keeps servers that may share a disk from rewriting together.
type turn struct {
	address string
	until   time.Time
}

// Look is a server's reply to INFO, with the means to act on it.
type Look struct {
	Address, Machine string
	// Info has at least the sections server, replication, persistence and errorstats.
	Info serverinfo.Info
	At   time.Time
	// Decides is set on the coordinator or the sole proxy. Others only ask for a rewrite if nobody else does.
	Decides bool
	// Ask is only used for a server that has failed to save since its start.
	Ask remote.Asker
	Log *slog.Logger
}

// Condition returns why the server at an address counts as unsaved, or zero. It does not wait for servers.
func (w *Watch) Condition(address string) state.Condition {
	f := w.load(address)
	return f.condition()
}

// NeedsRewrite reports whether the server at an address has a Condition.
func (w *Watch) NeedsRewrite(address string) bool { return !w.Condition(address).IsZero() }

// WasSoundBefore reports whether the latest look at a server was before a time, and has found a file that needs no rewrite.
func (w *Watch) WasSoundBefore(address string, t time.Time) bool {
	f := w.load(address)
	return f.inUse && !f.needsRewrite() && f.seen.Before(t)
}

// Tend takes the next step for a server. If calls for one address overlap, the look with the later time counts.
func (w *Watch) Tend(l Look) {
	s, f := signsIn(l.Info), w.load(l.Address)
	if s.runID == "" || l.At.Before(f.seen) {
		return
	}
	if s.runID != f.runID { // a new process has loaded the file, or is about to find the damage
		f = file{signs: signs{runID: s.runID}, machine: l.Machine}
	}
	if !s.inUse {
		f.inUse, f.seen = false, l.At
		w.store(l.Address, f)
		return
	}
	needed, others := f.needsRewrite(), w.neighboursOf(l)
	f.observe(l.At, s)
	f.heed(others)
	shareKnowledge(l, &f, needed)
	switch {
	case f.filler != "" && !needed:
		l.Log.Warn("a failed rewrite may have filled the disk of another server: do not restart that one before it has rewritten its append-only file",
			"server", l.Address, "failed", f.filler)
	case f.needsRewrite() && !needed:
		l.Log.Warn("a server has failed to write its append-only file: do not restart it before it has rewritten the file", "server", l.Address)
	case !f.needsRewrite() && needed:
		l.Log.Info("a server has rewritten its append-only file", "server", l.Address)
	}
	if f.needsRewrite() && f.running {
		w.takeTurn(l)
	} else if f.isDue(l.Decides, others) && w.takeTurn(l) {
		askForRewrite(l, &f)
	}
	w.store(l.Address, f)
}

// shareKnowledge leaves on the server what other proxies must know, and reads what they have left. needed says whether the file
// needed a rewrite before this look. An error only costs a further rewrite.
func shareKnowledge(l Look, f *file, needed bool) {
	switch {
	case f.writeFails:
		_ = l.Ask.Do("PING") // the server counts its refusal
	case f.refusals == 0:
	case f.cure == 0 && (needed || l.Decides): // again and again, because of SCRIPT FLUSH
		_ = l.Ask.Do("SCRIPT", "LOAD", f.note())
	case f.cure > 0 && !f.isUncounted && hasScript(l.Ask, f.noteDigest()):
		f.markCured()
	}
}

func hasScript(ask remote.Asker, digest string) bool {
	reply, err := ask("SCRIPT", "EXISTS", digest)
	_, element, _ := resp.Array(reply)
	if text, isText := resp.Bulk(element); isText { // as from direct.AskerOf
		return string(text) == "1"
	}
	n, _ := resp.Integer(element)
	return err == nil && n == 1
}

func askForRewrite(l Look, f *file) {
	err := l.Ask.Do(rewriteCommand)
	refusal, isRefused := errors.AsType[remote.ReplyError](err)
	switch {
	case remote.IsRefusal(err):
		if f.refusal == "" {
			l.Log.Warn("a server forbids the rewrite of its append-only file: give Ringmain's account +bgrewriteaof", "server", l.Address, "cause", err)
		}
		f.noteForbidden(string(refusal))
	case isRefused:
		f.countAttempt(string(refusal))
		l.Log.Warn("a server refuses to rewrite its append-only file", "server", l.Address, "cause", err, "next_attempt", f.pause)
	case err != nil:
		f.putOff(silencePause)
	default:
		f.countAttempt("")
		l.Log.Info("a server is asked to rewrite its append-only file", "server", l.Address)
	}
}

// load returns a copy of what is known about a server, so that no lock is held while it is asked.
func (w *Watch) load(address string) file {
	w.mu.Lock()
	defer w.mu.Unlock()
	if f := w.files[address]; f != nil {
		return *f
	}
	return file{}
}

func (w *Watch) store(address string, f file) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.files == nil {
		w.files = map[string]*file{}
	}
	if w.files[address] == nil {
		maps.DeleteFunc(w.files, func(_ string, other *file) bool { return f.seen.Sub(other.seen) > forgetTime })
	} else if f.seen.Before(w.files[address].seen) {
		return
	}
	w.files[address] = &f
}

// neighbours describes the other servers of a machine, which may share its disk.
type neighbours struct {
	hasReplica bool
	// filler is the address of the one that was last seen to fail a rewrite, at filledAt. It is "" once all have succeeded.
	filler   string
	filledAt time.Time
}

func (w *Watch) neighboursOf(l Look) (n neighbours) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for address, f := range w.files {
		if address == l.Address || f.machine != l.Machine || l.At.Sub(f.seen) > goneTime {
			continue
		}
		n.hasReplica = n.hasReplica || f.inUse && f.isReplica
		if f.inUse && f.lacksRoom && f.filledAt.After(n.filledAt) {
			n.filler, n.filledAt = address, f.filledAt
		}
	}
	return n
}

// takeTurn gives a server the turn of its machine, or extends it. It returns false if another server has it.
func (w *Watch) takeTurn(l Look) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.turns, func(_ string, t turn) bool { return l.At.After(t.until) })
	if t, isTaken := w.turns[l.Machine]; isTaken && t.address != l.Address {
		return false
	}
	if w.turns == nil {
		w.turns = map[string]turn{}
	}
	w.turns[l.Machine] = turn{l.Address, l.At.Add(turnTime)}
	return true
}
