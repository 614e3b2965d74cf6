package simtest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/resp"
)

// The scenes in this file tell the commands that excuse the silence of a cache's server from those that do not.

// hangWait is how long a hang that nothing excuses makes commands wait.
const hangWait = 950 * time.Millisecond

// excuseScene has the default timeouts.slow.
func excuseScene(sidecars int, play func(*pacedRun)) paceScene {
	return paceScene{sidecars, func(p *config.Pool) { p.Timeouts.Slow = 30 * config.Second }, play}
}

// script returns a call on a key of the victim. Each number makes another script.
func (r *pacedRun) script(number int) []string {
	return []string{"EVAL", fmt.Sprint("return ", number), "1", sidecarTags()[r.slot] + "limit"}
}

// sendFrom sends a pipeline through a sidecar, on a new connection. mustSucceed is set if no reply may be an error.
func (r *pacedRun) sendFrom(p *sidecar, mustSucceed bool, pipeline ...[]string) {
	c := &client{s: &r.scene, address: p.address(r.w.Rand().IntN(len(p.loops))), think: func() time.Duration { return 0 }}
	first := pipeline[0]
	c.next = func() (args []string) {
		args, first = first, nil
		return args
	}
	c.behind = func() [][]string { return pipeline[1:] }
	c.done = func(args []string, reply []byte) {
		if mustSucceed && (reply == nil || resp.IsError(reply)) {
			r.abort(fmt.Errorf("%w: %q gets %q", errNeedlessFall, args, reply))
		}
	}
	c.start()
}

// anySidecar returns a member or a standby whose loops are all connected.
func (r *pacedRun) anySidecar() *sidecar {
	p := r.present()[r.w.Rand().IntN(len(r.present()))]
	for _, opt := range p.cores[0].Backends {
		opt.Facts.SetIdleTimeout(0) // as a real probe does; frequent PINGs would notice each silence
	}
	for range 20 {
		r.sendFrom(p, true, []string{"DBSIZE"})
	}
	r.director.sleep(200 * time.Millisecond)
	return p
}

// hangsBefore lets the victim hang, and a sidecar send it a pipeline after a delay.
func (r *pacedRun) hangsBefore(p *sidecar, delay, limit time.Duration, pipeline ...[]string) {
	end := r.hang(r.victim)
	r.director.sleep(delay)
	r.sendFrom(p, false, pipeline...)
	r.expectWaits("a hang", limit, limit+time.Second)
	end()
	r.director.sleep(5 * time.Second)
}

// hangsUnderALimiter has a script that the sidecar has seen only three times.
func (r *pacedRun) hangsUnderALimiter() {
	p, call := r.anySidecar(), [][]string{r.script(1)}
	if r.w.Rand().IntN(2) == 0 {
		call = [][]string{{"MULTI"}, r.script(1), {"EXEC"}}
	}
	for range 3 {
		r.sendFrom(p, true, call...)
		r.director.sleep(100 * time.Millisecond)
	}
	r.hangsBefore(p, 0, hangWait, call...)
}

func (r *pacedRun) hangsBeforeASearch() {
	r.hangsBefore(r.anySidecar(), 500*time.Millisecond, hangWait, []string{"KEYS", "none"})
}

// hangsUnusedBeforeASearch has a silence that only the controller of a sole proxy notices.
func (r *pacedRun) hangsUnusedBeforeASearch() {
	p := r.anySidecar()
	r.slot = (r.slot + 1) % len(r.cache) // countFalls follows
	end := r.hang(r.cache[r.slot])
	r.director.sleep(1800 * time.Millisecond)
	r.sendFrom(p, false, []string{"KEYS", "none"})
	if r.director.sleep(3 * time.Second); r.falls == 0 {
		r.abort(fmt.Errorf("%w: the server is still in use", errLongWait))
	}
	end()
}

func (r *pacedRun) hangsInAnUnknownScript() {
	r.hangsBefore(r.anySidecar(), 0, 9*time.Second, r.script(2))
}

// worksAtNight has slow commands right behind a read. The script ends just before a server would answer BUSY.
func (r *pacedRun) worksAtNight() {
	p, script := r.anySidecar(), r.script(3)
	r.victim.Cost = func(args [][]byte) time.Duration {
		switch {
		case string(args[0]) == "KEYS":
			return 8 * time.Second
		case slices.ContainsFunc(args, func(arg []byte) bool { return string(arg) == script[3] }):
			return 4900 * time.Millisecond
		}
		return 0
	}
	for _, slow := range [][]string{script, script, script, script, {"KEYS", "none"}} {
		r.sendFrom(p, true, []string{"GET", sidecarTags()[r.slot] + "other"}, slow)
		r.director.sleep(10 * time.Second)
	}
	r.victim.Cost = nil
	r.expectFalls(0)
}

func TestOnlyAPlausibleCauseExcusesACachesSilentServer(t *testing.T) {
	for name, play := range map[string]func(*pacedRun){
		"limiter":        (*pacedRun).hangsUnderALimiter,
		"late search":    (*pacedRun).hangsBeforeASearch,
		"unknown script": (*pacedRun).hangsInAnUnknownScript,
		"nightly work":   (*pacedRun).worksAtNight,
	} {
		t.Run(name, func(t *testing.T) { explore(t, costlySeeds(3, 100), excuseScene(5, play).run) })
		t.Run("sole "+name, func(t *testing.T) { explore(t, costlySeeds(3, 100), excuseScene(0, play).run) })
	}
	t.Run("sole unused", func(t *testing.T) {
		explore(t, costlySeeds(3, 100), excuseScene(0, (*pacedRun).hangsUnusedBeforeASearch).run)
	})
}
