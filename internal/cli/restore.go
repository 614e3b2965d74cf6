package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"

	"ringmain/internal/admin/api"
	"ringmain/internal/admin/progress"
	"ringmain/internal/backup"
	"ringmain/internal/config"
	"ringmain/internal/localserver"
	"ringmain/internal/pools"
	"ringmain/internal/pools/move"
)

var restoreCommand = Command{
	Name: "restore", Arguments: "DIR|FILE... [--pool POOL] [--yes] [--config FILE]",
	Summary: "Copy the keys of a backup, or of RDB files, into a running durable pool",
	Details: `DIR is a folder from ringmain backup. FILE is one of its files, or the dump.rdb of any Redis or Valkey.
The pool can have any number of nodes, and its replicas get the keys, too.

The command first checks all files and the room in the pool, and prints what it would copy. With --yes,
it then copies the keys and functions. It never overwrites a key. After an interruption, run it again.
Start the applications last: until the end, keys are missing, and those that they delete may return.

To read the files, it starts redis-server or valkey-server on this machine, which needs the memory of
the largest node. Several files that are not from one backup need their memory all at once.

In a fleet, the coordinator connects to this command, with TLS and a one-time password. If a firewall
is in the way, open a port and name it with --offer, or run the command on the coordinator's machine.

--pool is only needed if there are several pools.` + operatorDetails,
}

// One of these follows each error.
const (
	poolIsUnchanged  = "The pool is unchanged."
	poolIsIncomplete = "The pool may have a part of the keys. Run the command again to complete it, and only then start the applications."
)

// restore is a run of ringmain restore.
type restore struct {
	flags *Flags
	// These are from the command line.
	paths, modules           []string
	poolName, offer, program string
	rate                     int
	yes                      bool

	operator *operator
	pool     api.PoolState
	inputs   backup.Inputs
	gate     *backup.Gate
}

// runRestore runs `ringmain restore`.
func runRestore(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(restoreCommand, stdout, stderr)
	r := &restore{flags: flags}
	source := flags.Config()
	flags.StringVar(&r.poolName, "pool", "", "the `POOL` to fill")
	flags.BoolVar(&r.yes, "yes", false, "copy the keys")
	flags.IntVar(&r.rate, "rate", 0, "copy at most `N` keys per second, to spare running applications")
	flags.StringVar(&r.program, "server", "", "the `FILE` of the server program, if not redis-server or valkey-server in PATH")
	flags.StringVar(&r.offer, "offer", "", "the `ADDRESS` at which Ringmain reads the files here, :PORT or HOST:PORT; by default, a free port")
	flags.Func("module", "the `FILE` of a module that the files need; can be repeated", func(path string) error {
		r.modules = append(r.modules, path)
		return nil
	})
	paths, code, done := flags.Parse(args)
	switch {
	case done:
		return code
	case len(paths) == 0 || slices.Contains(paths, ""):
		return flags.UsageError("missing argument DIR or FILE")
	case len(paths) > move.MaxFiles:
		return flags.UsageError("name at most %d files at a time", move.MaxFiles)
	case r.rate < 0 || r.rate > config.MaxRate:
		return flags.UsageError("--rate takes 1 to %d keys per second, or 0 for no limit", config.MaxRate)
	}
	r.paths = paths
	ctx, stop := untilAnyEnding(ctx)
	defer stop()
	var err error
	if r.operator, err = newOperator(flags, source); err == nil {
		err = r.run(ctx)
	}
	if err != nil {
		return flags.Fail(err)
	}
	return ExitOK
}

func (r *restore) run(ctx context.Context) error {
	unchanged := func(err error) error {
		if _, isUsage := errors.AsType[usageError](err); isUsage {
			return err
		}
		return fmt.Errorf("%w\n%s", orInterrupted(ctx, err), poolIsUnchanged)
	}
	if err := r.prepare(ctx); err != nil {
		return unchanged(err)
	}
	defer r.gate.Close()
	preview, err := r.copyAll(ctx, true)
	if err == nil {
		err = checkHomes(preview.Homes)
	}
	if err != nil {
		return unchanged(err)
	}
	result := preview
	if r.yes {
		if result, err = r.copyForGood(ctx); err != nil {
			return fmt.Errorf("%w\n%s", orInterrupted(ctx, err), poolIsIncomplete)
		}
	}
	_, err = io.WriteString(r.flags.stdout, describeRestore(r.pool.Name, r.inputs, result, r.yes))
	return err
}

func orInterrupted(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	return err
}

// prepare checks the files, and opens the gate unless it fails.
func (r *restore) prepare(ctx context.Context) (err error) {
	if r.pool, err = r.operator.poolByFlag(ctx, r.poolName); err != nil {
		return err
	}
	r.flags.waitFor(ctx, "the check of the files", func(ctx context.Context) {
		r.inputs, err = backup.FindInputs(ctx, r.paths, func(text string) { progress.Set(ctx, text) })
	})
	if err != nil {
		return err
	}
	programs, err := localserver.Find(ctx, r.program)
	if err != nil {
		return fmt.Errorf("%w.\nTo read the files, this machine %s", err, localserver.HowToInstall)
	}
	address, err := r.gateAddress(ctx)
	if err != nil {
		return err
	}
	r.gate, err = backup.OpenGate(address, backup.Loader{Programs: programs, Modules: r.modules})
	return err
}

// gateAddress returns where the proxy that moves the pool's keys can reach this command. A coordinator on another machine is taken to
// be in the network of the pool's servers.
func (r *restore) gateAddress(ctx context.Context) (string, error) {
	host, port := "", "0"
	if r.offer != "" {
		var err error
		if host, port, err = net.SplitHostPort(r.offer); err != nil {
			return "", usageError("--offer takes HOST:PORT, such as 10.0.0.1:7390, or :PORT")
		}
	}
	if ip, err := netip.ParseAddr(host); host != "" && (err != nil || !ip.IsUnspecified()) {
		return r.offer, nil
	}
	peers := []string{r.operator.address}
	if r.pool.View != nil && !r.pool.View.Decides {
		for _, s := range r.pool.Servers {
			peers = append(peers, s.Address)
		}
	}
	host = "127.0.0.1"
	for _, peer := range peers {
		if ip, err := netip.ParseAddr(pools.Real{}.AddressToward(ctx, peer)); err == nil && !ip.IsLoopback() {
			host = ip.String()
			break
		}
	}
	return net.JoinHostPort(host, port), nil
}

// copyForGood copies the keys, and checks that the pool still has them. The running Ringmain only watches its servers during each request.
func (r *restore) copyForGood(ctx context.Context) (*move.Strays, error) {
	before, err := r.operator.poolByFlag(ctx, r.pool.Name)
	if err != nil {
		return nil, err
	}
	result, err := r.copyAll(ctx, false)
	if err != nil {
		return nil, err
	}
	after, err := r.operator.poolByFlag(ctx, r.pool.Name)
	if err != nil {
		return nil, err
	}
	return result, cmp.Or(checkOut(result.Homes), checkNoLoss(before, after))
}

// checkNoLoss returns an error if a node may have lost keys between two states of its pool.
func checkNoLoss(before, after api.PoolState) error {
	for _, was := range before.Servers {
		for _, is := range after.Servers {
			if is.Node == was.Node && (is.EmptiedAt.After(was.EmptiedAt) || is.RestartedAt.After(was.RestartedAt)) {
				return fmt.Errorf("node %q has been restarted meanwhile, and may have lost keys", is.Node)
			}
		}
	}
	return nil
}

// copyAll has the running Ringmain copy the keys of all files, or only count them, and adds its reports up.
func (r *restore) copyAll(ctx context.Context, preview bool) (*move.Strays, error) {
	all := &move.Strays{}
	batches := r.inputs.Batches()
	for i, batch := range batches {
		if len(batches) > 1 {
			r.operator.step = fmt.Sprintf(" (file %d of %d)", i+1, len(batches))
		}
		var files move.Files
		var err error
		r.flags.waitFor(ctx, "a local server", func(ctx context.Context) {
			files, err = r.gate.Offer(ctx, batch, func(text string) { progress.Set(ctx, text) })
		})
		if err != nil {
			return nil, err
		}
		query := url.Values{
			"preview": {strconv.FormatBool(preview)}, "rate": {strconv.Itoa(r.rate)},
			"address": {files.Address}, "certificate": {files.Certificate}, "password": {files.Password}, "file": files.Names,
		}
		result := api.Rehomed{Strays: &move.Strays{}}
		if err := r.operator.ask(ctx, http.MethodPost, "/api/pools/"+url.PathEscape(r.pool.Name)+"/restore?"+query.Encode(), &result); err != nil {
			return nil, err
		}
		all.Add(result.Strays)
	}
	return all, nil
}

// checkHomes returns an error if a node cannot take its keys.
func checkHomes(homes []move.StrayHome) error {
	for _, home := range homes {
		if home.Room != nil && home.Bytes > *home.Room {
			return fmt.Errorf("node %q has room for %s, but would get about %s: give its servers more memory and raise their maxmemory, or add a node",
				home.Node, move.Size(*home.Room), move.Size(home.Bytes))
		}
	}
	return checkOut(homes)
}

func checkOut(homes []move.StrayHome) error {
	if k := slices.IndexFunc(homes, func(home move.StrayHome) bool { return home.Out }); k >= 0 {
		return fmt.Errorf("node %q is out, and cannot take its %s: bring it back or replace it, as ringmain status says", homes[k].Node, countKeys(homes[k].Keys))
	}
	return nil
}
