package topology

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/move"
	"ringmain/internal/remote"
	"ringmain/internal/scan"
	"ringmain/resp"
	"ringmain/router"
)

// A returning server gets the values of its keys from the refuges, while no client can reach either. See "A warm return" in DESIGN.md.

const (
	// warmTime limits the copy. No page begins in its last lastPageTime, so that only a slow server makes it give calls up.
	warmTime, lastPageTime = 200 * time.Millisecond, 30 * time.Millisecond
	// warmPage is about how many keys share a round trip.
	warmPage = 250
	// maxWarmSize is the largest key that is copied, in bytes. It is below the size of the element that some releases misread in a DUMP.
	maxWarmSize = 16_000
	// warmSamples makes MEMORY USAGE exact for any key of that size, and still cheap for a huge one.
	warmSamples = "1000"
	// lastPlainType is the highest first byte of a DUMP whose elements have no deadlines. Those would follow the refuge's clock.
	lastPlainType = 21
	// clockRounding is how far two servers' rounding to milliseconds can put a deadline off.
	clockRounding = 2 * time.Millisecond
)

// warming is the copy for one return.
type warming struct {
	c    *Controller
	home int
	// owner is as in Settings, and place finds a key in the view that clients have used until now.
	owner func(key []byte) int
	place func(key []byte) router.Place
	// reader gives up after warmTime, and lastPage is as for that. Times are on Settings.Pace.
	reader   caller
	lastPage time.Duration
	// homeTime was on the home's clock at the time timeRead, or earlier.
	homeTime time.Time
	timeRead time.Duration
	copied   int
	// refusal ends the copy, unless it is nil.
	refusal error
}

// warmUp copies keys to server i, which has its marker. served is the view in which they have been rerouted, and their record must be sealed
// and complete. What fails is forgotten, but after an error, the server may still execute a RESTORE, and must stay out.
func (c *Controller) warmUp(i int, served router.View) (err error) {
	ctx, cancel := c.set.Pace.WithTimeout(c.context(), warmTime)
	defer cancel()
	w := &warming{c: c, home: i, reader: caller{c.world.within(ctx)}, lastPage: c.set.Pace.Clock() + warmTime - lastPageTime}
	if w.owner, err = c.owners.of(c.layout()); err != nil {
		return err
	}
	if w.place, err = c.layout().Places(served); err != nil {
		return err
	}
	holders := slices.DeleteFunc(c.inUse(), func(k int) bool { return k == i })
	defer c.pin(c.inUse()...)() // a restarted refuge may have older values
	if !w.readClock() {
		return nil
	}
	err = c.together(holders, func(k int) error {
		return c.together(c.refuges().List(), func(refuge int) error { return w.copyFrom(ctx, part{k, refuge}) })
	})
	if w.refusal != nil {
		c.log(i).Warn("rerouted keys are not copied home: run ringmain check --servers", "cause", w.refusal)
	} else if err == nil && w.copied > 0 {
		c.log(i).Info("rerouted keys are copied home", "keys", w.copied)
	}
	return err
}

// readClock reports whether the home tells its time.
func (w *warming) readClock() bool {
	words, _ := wordsIn(w.reader.call(w.home, homeDatabase, "TIME"))
	whole, fraction, _ := strings.Cut(words, " ")
	seconds, err := strconv.ParseInt(whole, 10, 64)
	micros, errMicros := strconv.ParseInt(fraction, 10, 64)
	w.homeTime, w.timeRead = time.Unix(seconds, micros*1000), w.c.set.Pace.Clock()
	return cmp.Or(err, errMicros) == nil
}

// copyFrom copies the keys of one refuge until the time is up, or a server fails. The error is that of restore.
func (w *warming) copyFrom(ctx context.Context, from part) error {
	pages := scan.Pages("0", func(cursor string) ([]string, string, error) {
		return w.reader.scan(from.holder, from.refuge, cursor, warmPage)
	})
	for page, err := range pages {
		if err != nil {
			return nil
		}
		writes := w.read(from, w.selectSmall(from, w.selectOwn(from, page.Keys)))
		if ctx.Err() != nil || w.refusal != nil {
			return nil
		}
		taken, err := w.restore(writes)
		if isFull := taken == 0 && len(writes) > 0; err != nil || isFull || w.c.set.Pace.Clock() >= w.lastPage {
			return err
		}
	}
	return nil
}

// selectOwn returns the home's keys whose place was this refuge. Any other copy, as in a dirty one, may be old.
func (w *warming) selectOwn(from part, keys []string) []string {
	return slices.DeleteFunc(keys, func(key string) bool {
		return move.IsReserved(key) || w.owner([]byte(key)) != w.home || int(w.place([]byte(key)).Server) != from.holder
	})
}

// ask sends a refuge some commands for each key, at the same time.
func (w *warming) ask(from part, keys []string, commands func(key string) [][]string) (calls []remote.Call) {
	for _, key := range keys {
		for _, args := range commands(key) {
			calls = append(calls, remote.Call{Server: from.holder, Database: from.refuge, Args: args})
		}
	}
	w.reader.callAll(calls)
	w.noteRefusal(calls)
	return calls
}

// noteRefusal sets refusal if the account lacks the command of a call.
func (w *warming) noteRefusal(calls []remote.Call) {
	for _, k := range calls {
		if _, err := k.Result(); remote.IsRefusal(err) {
			w.refusal = err
		}
	}
}

// selectSmall returns the keys of up to maxWarmSize.
func (w *warming) selectSmall(from part, keys []string) (small []string) {
	sizes := w.ask(from, keys, func(key string) [][]string { return [][]string{{"MEMORY", "USAGE", key, "SAMPLES", warmSamples}} })
	for n, k := range sizes {
		if size, ok := resp.Integer(k.Reply); ok && k.Err == nil && size <= maxWarmSize {
			small = append(small, keys[n])
		}
	}
	return small
}

// read returns the commands that give the home some keys. A TTL counts from before the question, so it cannot grow.
func (w *warming) read(from part, keys []string) (writes []remote.Call) {
	asked := w.homeTime.Add(w.c.set.Pace.Clock() - w.timeRead - clockRounding).UnixMilli()
	answers := w.ask(from, keys, func(key string) [][]string { return [][]string{{"PTTL", key}, {"DUMP", key}} })
	for pair := range slices.Chunk(answers, 2) {
		const noTTL = -1
		ttl, isNumber := resp.Integer(pair[0].Reply)
		dump, _ := pair[1].Text()
		if pair[0].Err != nil || !isNumber || ttl < noTTL || dump == "" || dump[0] > lastPlainType {
			continue
		}
		deadline := int64(0)
		if ttl != noTTL {
			deadline = asked + ttl
		}
		args := []string{"RESTORE", pair[0].Args[1], strconv.FormatInt(deadline, 10), dump, "REPLACE", "ABSTTL"}
		writes = append(writes, remote.Call{Server: w.home, Database: w.c.refuges().SeenAs(from.refuge), Args: args})
	}
	return writes
}

// restore sends the results of read, and returns how many keys the home has taken. It returns an error unless each has had an answer.
func (w *warming) restore(writes []remote.Call) (taken int, err error) {
	w.c.callAll(writes)
	w.noteRefusal(writes)
	for _, k := range writes {
		switch _, failure := k.Result(); {
		case k.Err != nil:
			return 0, failure
		case failure == nil:
			taken++
		}
	}
	w.copied += taken
	return taken, nil
}
