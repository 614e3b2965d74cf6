package installer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"ringmain/internal/cli/production"
	"ringmain/internal/config"
	"ringmain/internal/quorums"
)

// quorumRecord is the file in production.Installed by which a machine knows that the quorum has been initialised. No folder brings it,
// and no change that is taken back removes it.
const quorumRecord = "quorum-initialised"

// AwaitQuorum waits until most servers of the installed quorum answer and are initialised, and records that on this machine. If isNew is
// set and there is no record, it first initialises them, without a quarantine. It does nothing without a generated quorum.
func AwaitQuorum(ctx context.Context, isNew bool, out io.Writer) error {
	unlock, err := lockMachine()
	if err != nil {
		return err
	}
	defer unlock()
	cfg, err := config.Load(placeOf(production.ConfigFile))
	if err != nil {
		return err
	}
	name, err := production.ReadText(placeOf(production.QuorumFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if name = strings.TrimSpace(name); cfg.Quorums[name] == nil {
		fmt.Fprintln(out, "the installed files have no generated quorum")
		return nil
	}
	if err := awaitQuorum(ctx, cfg, name, quorums.InitFile(placeOf(quorumRecord)), isNew); err != nil {
		return err
	}
	fmt.Fprintf(out, "quorum %s is initialised\n", name)
	return nil
}

func awaitQuorum(ctx context.Context, cfg *config.Config, name string, record quorums.InitRecord, isNew bool) error {
	options := quorums.InitOptions{AtOnce: true, Wait: patience, Record: assumedRecord{}}
	if isNew {
		options.Record = record
	}
	_, err := quorums.Initialise(ctx, cfg, name, options)
	if errors.Is(err, quorums.ErrInitialisedBefore) {
		return fmt.Errorf("most servers of quorum %[1]s are empty, and it may have been in use. If their disks are only missing, mount them, and restart "+
			"these servers. To begin with all counters and fencing numbers at 0, run this on one machine, and then apply.sh --restart:\n"+
			"  sudo ringmain quorum init %[1]s --config %s", name, placeOf(production.ConfigFile))
	}
	if err != nil {
		return fmt.Errorf("quorum %s: %w\nIf a server does not answer, see journalctl -u 'ringmain-quorum@*' there, and open its port to all machines", name, err)
	}
	if exists, err := record.Exists(ctx); exists || err != nil {
		return err
	}
	return record.Create(ctx)
}

// assumedRecord is the quorums.InitRecord of a quorum that nobody has declared new. A missing file proves nothing, because the machine may
// have been reinstalled.
type assumedRecord struct{}

func (assumedRecord) Exists(context.Context) (bool, error) { return true, nil }

func (assumedRecord) Create(context.Context) error { return fs.ErrExist }
