package cli

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"

	"ringmain/internal/cli/scaler"
)

var scaleCommand = Command{
	Name: "scale", Arguments: "[POOL] --statefulset NAME --servers N --members LIST [--probe-address HOST:PORT]",
	Summary: "Keep a Kubernetes StatefulSet as large as a pool needs it",
	Details: `The Helm chart runs this command in a Pod, until it is stopped. It adds Pods to the StatefulSet
at once. It removes Pods only when every member reports that the pool has exactly the first N, so
that their keys have left. It never changes the pool: for that, edit nodes in the members' files.

The nodes must have the names of the Pods. The Pod's service account must be allowed to get and
patch statefulsets/scale.` + poolDetails,
}

// runScale runs `ringmain scale`.
func runScale(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(scaleCommand, stdout, stderr)
	name := flags.String("statefulset", "", "the `NAME` of the StatefulSet of the servers")
	servers := flags.Int("servers", 0, "keep `N` servers")
	list := flags.String("members", "", "a `LIST` with the admin.probe_address of every member, separated by commas")
	probes := flags.String("probe-address", "", "serve /readyz at `HOST:PORT`: it succeeds while the pool has N servers that are up")
	rest, code, done := flags.Parse(args)
	switch {
	case done:
		return code
	case len(rest) > 1:
		return flags.UsageError("unexpected argument %q", rest[1])
	case len(rest) == 1 && rest[0] == "": // perhaps an unset variable of a script
		return flags.UsageError("POOL is empty")
	case *name == "":
		return flags.UsageError("missing flag --statefulset")
	case *servers < 1 || *servers > scaler.MaxServers:
		return flags.UsageError("--servers must be 1 to %d, is %d", scaler.MaxServers, *servers)
	}
	members := strings.Split(*list, ",")
	for _, member := range members {
		if _, _, err := net.SplitHostPort(member); err != nil {
			return flags.UsageError("--members needs HOST:PORT for each member, has %q", member)
		}
	}
	set, err := scaler.InCluster(*name, scaler.AccountFolder)
	if err != nil {
		return flags.Fail(err)
	}
	s := &scaler.Scaler{Servers: *servers, Members: members, Set: set, Log: slog.New(slog.NewTextHandler(stderr, nil))}
	if len(rest) > 0 {
		s.Pool = rest[0]
	}
	if *probes != "" {
		stop, err := serveReadiness(*probes, s.Ready)
		if err != nil {
			return flags.Fail(err)
		}
		defer stop()
	}
	s.Run(ctx)
	return ExitOK
}

// serveReadiness answers /readyz with the result of ready, until stop is called.
func serveReadiness(address string, ready func() error) (stop func(), err error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if err := ready(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
	server := &http.Server{Handler: mux, ReadTimeout: probeTimeout, WriteTimeout: probeTimeout, MaxHeaderBytes: 16 << 10}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	return func() { _ = server.Close(); serving.Wait() }, nil
}
