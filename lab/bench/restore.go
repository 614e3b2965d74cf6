package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// restoreCase is a pool that is saved, flushed and restored.
type restoreCase struct {
	name        string
	nodes, keys int
	// durable gives each node a replica, and each server an append-only file.
	durable bool
}

// restoreResult has the medians of the rounds.
type restoreResult struct {
	own, piped time.Duration
	// command and proxy are the peaks of their resident memory, in bytes.
	command, proxy int64
}

const restoreRounds = 3

const restoreMethod = `# A backup is restored into an empty pool

%s, %s. A sole proxy, the servers and the commands share this machine.
%s takes the median of %d alternating rounds. Half of the keys are strings of %d bytes, the others are small hashes,
lists, sets, sorted sets and streams, and a third have a TTL. Ringmain's time is that of the whole command: it checks and loads the files,
previews, copies, and waits for replicas and disks. For the comparison, one redis-cli for each node sends a prepared file with the same
commands, all at once. The memory leaves out the local servers that load the files. With too little free memory for all files at
once, a restore loads each of them twice, and takes longer.

| pool | keys | %s | %s | ratio | peak memory: command, proxy |
|---|---|---|---|---|---|
`

// runRestore compares ringmain restore with redis-cli --pipe, and writes restore.md.
func runRestore(ctx context.Context, o options) error {
	scratch := &fleet{}
	defer scratch.close()
	binary, err := scratch.ringmainBinary(ctx, o)
	if err != nil {
		return err
	}
	keys := movedKeys
	if o.quick {
		keys /= 50
	}
	report := fmt.Sprintf(restoreMethod, machine(), time.Now().Format(time.DateOnly), "`make bench-restore`", restoreRounds, movedValue,
		"`ringmain restore --yes`", "`redis-cli --pipe`")
	fmt.Print(report)
	for _, c := range []restoreCase{
		{"One node", 1, keys, false},
		{"Three nodes with replicas and append-only files", 3, keys, true},
		{"Three plain nodes", 3, keys, false},
		{"The same, with ten times the keys", 3, 10 * keys, false},
	} {
		if !strings.Contains(c.name, o.only) {
			continue
		}
		r, err := c.measure(ctx, binary)
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		row := fmt.Sprintf("| %s | %d | %.2f s | %.2f s | %.2f | %d MiB, %d MiB |\n",
			c.name, c.keys, r.own.Seconds(), r.piped.Seconds(), r.own.Seconds()/r.piped.Seconds(), r.command>>20, r.proxy>>20)
		fmt.Print(row)
		report += row
	}
	if o.only != "" {
		return nil
	}
	return os.WriteFile(filepath.Join(o.out, "restore.md"), []byte(report), 0o644)
}

func (c restoreCase) measure(ctx context.Context, binary string) (restoreResult, error) {
	p := &restorePool{restoreCase: c, binary: binary}
	defer p.close()
	if err := p.start(ctx); err != nil {
		return restoreResult{}, err
	}
	if err := p.fillAndSave(ctx); err != nil {
		return restoreResult{}, err
	}
	var own, piped [restoreRounds]time.Duration
	var command, proxy [restoreRounds]int64
	for i := range restoreRounds {
		var err error
		if piped[i], err = p.timeRefill(ctx, func() error { return p.pipe(ctx) }); err != nil {
			return restoreResult{}, err
		}
		own[i], err = p.timeRefill(ctx, func() (err error) {
			command[i], proxy[i], err = p.restore(ctx)
			return err
		})
		if err != nil {
			return restoreResult{}, err
		}
	}
	return restoreResult{middleRound(own), middleRound(piped), middleRound(command), middleRound(proxy)}, nil
}

func middleRound[T ~int64](rounds [restoreRounds]T) T {
	slices.Sort(rounds[:])
	return rounds[restoreRounds/2]
}
