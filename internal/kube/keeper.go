package kube

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/consensus/terms"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/redisconn"
)

const (
	// quorumPasswordKey and quorumAdminKey are the keys in Keeper.Secret for the proxies' user, and for the user default.
	quorumPasswordKey, quorumAdminKey = "quorum-password", "quorum-admin-password"
	// quietInterval is the pause between two rounds of a Keeper while all servers vote.
	quietInterval = 10 * time.Second
)

// Quorum reaches the servers of a quorum, as quorums.Unattended does. That package imports the whole proxy, which the tests of the chart
// would then have to compile. Any goroutine may call the methods.
type Quorum interface {
	Name() string
	Initialise(ctx context.Context, cfg *config.Config, record voting.InitRecord) (already bool, _ error)
	PlanChange(ctx context.Context, cfg *config.Config, change voting.Change) (*voting.Plan, error)
	Client(cfg *config.Config, server int) (redisconn.Client, error)
	AdminClient(cfg *config.Config, server int, password string) (redisconn.Client, error)
	Lacking(ctx context.Context, cfg *config.Config) (int, error)
}

// Keeper initialises a quorum once, and gives its servers the patterns in a file and the passwords in a Secret. Proxies do not need it
// to serve, or to repair a server. Only one may run for a quorum. Set all exported fields before Run.
type Keeper struct {
	// Name begins the names of the StatefulSet NAME-quorum, of its record, the ConfigMap NAME-quorum-record, and of the Keeper's own
	// Deployment and Secret NAME-keeper. That Secret must exist, and gets the former passwords.
	Name string
	// File is a proxy's configuration with the Quorum. Each round reads it again.
	File   string
	Quorum Quorum
	// Secret names the Secret with the passwords.
	Secret string
	API    *Namespace
	Log    *slog.Logger

	status
	// history is that of the record, or nil until this Keeper has seen one.
	history settingsHistory
}

// Run works until ctx ends. It only returns an error if the file is unusable at the start; it logs others, and tries again. Meanwhile,
// Ready returns nil if all servers have the file's settings and the held locks, and vote.
func (k *Keeper) Run(ctx context.Context) error {
	cfg, err := k.load()
	if err != nil {
		return err
	}
	var passwords sync.WaitGroup
	defer passwords.Wait()
	passwords.Go(func() { rotate(ctx, k.rotations(cfg, time.Now())...) })
	for {
		err := k.round(ctx)
		if err == nil {
			err = k.admitReturned(ctx)
		}
		if k.set(err) && ctx.Err() == nil {
			k.log(k.Log, "all servers of the quorum vote")
		}
		next := interval
		if err == nil {
			next = quietInterval
		}
		if !pause(ctx, next) {
			return nil
		}
	}
}

func (k *Keeper) load() (*config.Config, error) {
	cfg, err := config.Load(k.File)
	if err != nil {
		return nil, err
	}
	switch q := cfg.Quorums[k.Quorum.Name()]; {
	case q == nil:
		return nil, fmt.Errorf("%s has no quorum %q: name one of its section quorums", k.File, k.Quorum.Name())
	case q.Auth.Username == "" || q.Auth.Username == defaultUser:
		return nil, fmt.Errorf("%s: quorums.%s.auth has the user default, which is for changing passwords: set another username", k.File, k.Quorum.Name())
	}
	return cfg, nil
}

// pods returns the names of the servers' Pods, in the order of their addresses.
func (k *Keeper) pods(cfg *config.Config) (names []string) {
	for i := range cfg.Quorums[k.Quorum.Name()].Nodes {
		names = append(names, statefulSet{name: k.Name + "-quorum"}.podName(i))
	}
	return names
}

// rotations returns those of the user default and of the proxies' user.
func (k *Keeper) rotations(cfg *config.Config, now time.Time) []*rotation {
	pods := k.pods(cfg)
	of := func(user, key string) *rotation {
		return newRotation(account{
			api: k.API, log: k.Log.With("key", key), user: user, secret: k.Secret, key: key, recordSecret: k.Name + "-keeper", recordKey: key,
			pods: func(context.Context) ([]string, error) { return pods, nil },
			connect: func(pod, password string) (redisconn.Client, error) {
				return k.Quorum.AdminClient(cfg, slices.Index(pods, pod), password)
			},
		}, now)
	}
	admin, proxies := of(defaultUser, quorumAdminKey), of(cfg.Quorums[k.Quorum.Name()].Auth.Username, quorumPasswordKey)
	proxies.admin = admin
	return []*rotation{admin, proxies}
}

// round brings the record and the servers up to date with the file. Its result is that of Ready.
func (k *Keeper) round(ctx context.Context) error {
	// A stop must not interrupt an initialisation, which only an operator could complete.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), updateTimeout)
	defer cancel()
	cfg, err := k.load()
	if err != nil {
		return err
	}
	hash := cfg.SettingsHash(k.Quorum.Name())
	maxTTL, drift := cfg.MaxTTL(k.Quorum.Name())
	wanted := settingsHistory{hash: voting.Quarantine(time.Duration(maxTTL), drift)}
	record := quorumRecord{api: k.API, name: k.Name + "-quorum-record", initial: wanted}
	if err := k.initialiseOnce(ctx, cfg, record); err != nil {
		return err
	}
	// The record comes first, so that a later Keeper can change the servers from whatever this one leaves.
	if _, isKnown := k.history[hash]; !isKnown {
		k.history[hash] = wanted[hash]
		if err := record.store(ctx, k.history); err != nil {
			return err
		}
	}
	if err := k.visitServers(ctx, cfg); err != nil || len(k.history) == 1 {
		return err
	}
	return record.store(ctx, wanted)
}

// initialiseOnce initialises the quorum unless it has or had a record. After it has succeeded, the record exists and has k.history.
func (k *Keeper) initialiseOnce(ctx context.Context, cfg *config.Config, record quorumRecord) error {
	switch stored, err := record.read(ctx); {
	case err != nil:
		return err
	case stored != nil:
		k.history = stored
		return nil
	case k.history != nil: // somebody has deleted it
		record.initial = k.history
		return record.Create(ctx)
	}
	already, err := k.Quorum.Initialise(ctx, cfg, record)
	if err != nil {
		return err
	}
	if !already {
		k.Log.Info("the quorum is initialised", "record", record.name)
		k.admitNew(ctx, cfg)
	}
	k.history = record.initial
	return nil
}

// visitServers gives all servers the settings of cfg, and returns nil if all vote with them.
func (k *Keeper) visitServers(ctx context.Context, cfg *config.Config) error {
	plan, err := k.planChange(ctx, cfg)
	if err != nil {
		return err
	}
	pods := k.pods(cfg)
	errs := make([]error, len(pods))
	var visits sync.WaitGroup
	for i, pod := range pods {
		visits.Go(func() {
			if err := k.visit(ctx, cfg, plan, i); err != nil {
				errs[i] = fmt.Errorf("the server in Pod %s: %w", pod, err)
			}
		})
	}
	visits.Wait()
	empty := 0
	for _, err := range errs {
		if errors.Is(err, errEmpty) || errors.Is(err, voting.ErrNoIdentity) {
			empty++
		}
	}
	if empty > len(pods)/2 {
		return fmt.Errorf("quorum %s: it was initialised before, but most of its servers are empty, so its counters would repeat numbers. "+
			"To accept that, empty all its servers and restart all proxies (docs/kubernetes.md#start-a-quorum-over), and run: "+
			"kubectl -n %s exec deployment/%s-keeper -- /ringmain quorum init %[1]s --wait 5m --config %[4]s",
			k.Quorum.Name(), k.API.Name, k.Name, k.File)
	}
	return cmp.Or(errs...)
}

var errEmpty = errors.New("it is empty, and waits for a proxy to repair it")

// visit is visitServers for the server with this index.
func (k *Keeper) visit(ctx context.Context, cfg *config.Config, plan *voting.Plan, server int) error {
	client, err := k.Quorum.Client(cfg, server)
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }()
	ask := func(args ...any) (any, error) { return client.Do(ctx, args...).Result() }
	if plan.IsSuperseded(server) {
		_, _ = ask("EVAL", keepJoining, 2, voting.IdentityKey, joiningKey) // the next round tries again
		return errors.New("it " + voting.Superseded)
	}
	switch changed, _, err := plan.Apply(ask, server); {
	case errors.Is(err, voting.ErrOtherSettings):
		return errors.New("it has another list of servers, or patterns that are not recorded: set quorum.count, quorum.locks and quorum.counters to what it has")
	case errors.Is(err, voting.ErrUnfit):
		return fmt.Errorf("it %w", err)
	case errors.Is(err, voting.ErrNoIdentity):
		return errEmpty
	case err != nil:
		return err
	case changed:
		k.Log.Info("a server has the new patterns", "pod", k.pods(cfg)[server])
	}
	switch found, err := voting.Inspect(voting.FsyncAlways, ask); {
	case err != nil:
		return err
	case found.Problem(voting.FsyncAlways) != "":
		return errors.New("it " + found.Problem(voting.FsyncAlways))
	case found.Quarantine() > 0:
		return errors.New("it votes on locks once the earlier ones have ended, which takes their max_ttl")
	}
	return nil
}

// planChange plans the change from any recorded settings to those of cfg. It never changes the list of servers.
func (k *Keeper) planChange(ctx context.Context, cfg *config.Config) (*voting.Plan, error) {
	ctx, cancel := context.WithTimeout(ctx, updateTimeout/3) // a server that hangs must leave time for the others
	defer cancel()
	to := cfg.Shared(k.Quorum.Name())
	from := terms.Shared{Nodes: to.Nodes, Hash: to.Hash, LockLife: k.history.quarantineBefore(to.Hash)}
	return k.Quorum.PlanChange(ctx, cfg, voting.Change{From: from, OrFrom: slices.Collect(maps.Keys(k.history)), To: to})
}
