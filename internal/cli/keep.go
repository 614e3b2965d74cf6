package cli

import (
	"context"
	"io"
	"log/slog"

	"ringmain/internal/kube"
	"ringmain/internal/quorums"
)

var keepCommand = Command{
	Name: "keep", Arguments: "QUORUM --name NAME --secret NAME [--config FILE] [--probe-address HOST:PORT]",
	Summary: "Initialise a quorum on Kubernetes once, and keep its servers up to date",
	Details: `The Helm chart runs this command in the Deployment NAME-keeper, for the servers of the StatefulSet
NAME-quorum. If all are empty and there is no ConfigMap NAME-quorum-record, it creates that and
initialises them. With this record, it never initialises them again.

When the patterns in the file change, it does what quorum change does. When a server has restarted,
it lets its Pod become ready as soon as it has the locks that clients hold.

It gives the servers each new quorum-password (of the file's user) and quorum-admin-password (of the
user default) from the Secret. They accept the former one for five more minutes, which it keeps in
the Secret NAME-keeper.`,
}

// runKeep runs `ringmain keep`.
func runKeep(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(keepCommand, stdout, stderr)
	name := flags.String("name", "", "the `NAME` with which those of the release's objects begin")
	secret := flags.String("secret", "", "the `NAME` of the Secret with the passwords")
	file := flags.String("config", "", configUsage)
	*file = defaultFile()
	probes := flags.String("probe-address", "", "serve /readyz at `HOST:PORT`: it succeeds while all servers vote")
	rest, code, done := flags.Parse(args)
	switch {
	case done:
		return code
	case len(rest) == 0:
		return flags.UsageError("missing argument QUORUM")
	case len(rest) > 1:
		return flags.UsageError("unexpected argument %q", rest[1])
	case *name == "":
		return flags.UsageError("missing flag --name")
	case *secret == "":
		return flags.UsageError("missing flag --secret")
	}
	api, err := kube.InCluster(kube.AccountFolder)
	if err != nil {
		return flags.Fail(err)
	}
	k := &kube.Keeper{
		Name: *name, Quorum: quorums.Unattended(rest[0]), File: *file, Secret: *secret, API: api,
		Log: slog.New(slog.NewTextHandler(stderr, nil)),
	}
	if *probes != "" {
		stop, err := serveReadiness(*probes, k.Ready)
		if err != nil {
			return flags.Fail(err)
		}
		defer stop()
	}
	if err := k.Run(ctx); err != nil {
		return flags.Fail(err)
	}
	return ExitOK
}
