package cli

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"

	"ringmain/health"
	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/kube"
	"ringmain/internal/redisconn"
)

var scaleCommand = Command{
	Name: "scale", Arguments: "[POOL] --statefulset NAME --servers N --members LIST [--copies LIST] [--probe-address HOST:PORT]",
	Summary: "Keep a Kubernetes StatefulSet as large as a pool needs it",
	Details: `The Helm chart runs this command in a Pod, until it is stopped. It adds Pods to the StatefulSet
at once. It removes Pods only when every member reports that the pool has exactly the first N, so
that their keys have left. It never changes the pool: for that, edit nodes in the members' files.

The nodes must have the names of the Pods. The Pod's service account must be allowed to get and
patch statefulsets/scale.

With --copies a,b, node NAME-0 has the Pods NAME-a-0 and NAME-b-0, in two StatefulSets with the
update strategy OnDelete. The command then also evicts outdated Pods, one at a time, and only while
all replicas are in sync. For this, it must get the StatefulSets and Pods, and create pods/eviction.

At --probe-address, /machines tells the members where the Pods run. For this, it lists endpointslices.

With RINGMAIN_VOLUME_SIZE, such as 8Gi, it first enlarges the claims data-POD of these Pods.

With RINGMAIN_SECRET, the name of a Secret, it gives the servers each new redis-password from there.
They accept the former one for five more minutes, which it keeps in the Secret RINGMAIN_RECORD_SECRET.
It then also spreads the primaries over the zones or machines, whenever Pods have been replaced.` + poolDetails,
}

// The chart sets these variables, see scaleCommand.
const (
	volumeVariable = "RINGMAIN_VOLUME_SIZE"
	secretVariable = "RINGMAIN_SECRET"
	recordVariable = "RINGMAIN_RECORD_SECRET"
)

// runScale runs `ringmain scale`.
func runScale(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(scaleCommand, stdout, stderr)
	name := flags.String("statefulset", "", "the `NAME` of the StatefulSet of the servers")
	servers := flags.Int("servers", 0, "keep `N` servers")
	list := flags.list("members", "a `LIST` with the admin.probe_address of every member, separated by commas")
	copies := flags.String("copies", "", "for nodes with replicas: a `LIST` of the suffixes of their StatefulSets, such as a,b")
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
	case *servers < 1 || *servers > kube.MaxServers:
		return flags.UsageError("--servers must be 1 to %d, is %d", kube.MaxServers, *servers)
	}
	members, err := splitAddresses("--members", *list)
	if err != nil {
		return flags.UsageError("%v", err)
	}
	sets := []string{*name}
	if flags.Given("copies") {
		sets = strings.Split(*copies, ",")
		if len(sets) < 2 || slices.Contains(sets, "") {
			return flags.UsageError("--copies needs at least two suffixes, such as a,b, has %q", *copies)
		}
		for i, suffix := range sets {
			sets[i] = *name + "-" + suffix
		}
	}
	s := &kube.Scaler{
		Name: *name, Servers: *servers, Members: members, Sets: sets, Log: slog.New(slog.NewTextHandler(stderr, nil)),
		Secret: os.Getenv(secretVariable), RecordSecret: os.Getenv(recordVariable),
	}
	if (s.Secret == "") != (s.RecordSecret == "") {
		return flags.UsageError("set both %s and %s, or neither", secretVariable, recordVariable)
	}
	if size := os.Getenv(volumeVariable); size != "" {
		if s.VolumeSize, err = kube.ParseQuantity(size); err != nil {
			return flags.UsageError("%s: %v", volumeVariable, err)
		}
	}
	if s.API, err = kube.InCluster(kube.AccountFolder); err != nil {
		return flags.Fail(err)
	}
	s.Connect = func(pod, password string) redisconn.Client {
		return redisconn.New(health.Target{
			Network: "tcp", Address: fmt.Sprintf("%s.%s.%s.svc:6379", pod, s.Name, s.API.Name), Timeout: probeTimeout,
			Password: func() string { return password },
		})
	}
	if len(rest) > 0 {
		s.Pool = rest[0]
	}
	if *probes != "" {
		mux := readinessMux(s.Ready)
		mux.HandleFunc("GET "+api.MachinesPath, s.ServeMachines)
		stop, err := serveProbes(*probes, mux)
		if err != nil {
			return flags.Fail(err)
		}
		defer stop()
	}
	s.Run(ctx)
	return ExitOK
}

// splitAddresses reads the addresses of members. place names the flag or the variable that has them.
func splitAddresses(place, list string) ([]string, error) {
	members := strings.Split(list, ",")
	for _, member := range members {
		if config.MayHaveLogin(member) {
			return nil, fmt.Errorf("%s: %w", place, config.ErrLogin)
		}
		if _, _, err := net.SplitHostPort(member); err != nil {
			return nil, fmt.Errorf("%s needs HOST:PORT for each member, has %q", place, member)
		}
	}
	return members, nil
}

// serveReadiness answers /readyz with the result of ready, until stop is called.
func serveReadiness(address string, ready func() error) (stop func(), err error) {
	return serveProbes(address, readinessMux(ready))
}

func readinessMux(ready func() error) *http.ServeMux {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if err := ready(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
	return mux
}

// serveProbes serves HTTP until stop is called.
func serveProbes(address string, mux *http.ServeMux) (stop func(), err error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	server := &http.Server{Handler: mux, ReadTimeout: probeTimeout, WriteTimeout: probeTimeout, MaxHeaderBytes: 16 << 10}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	return func() { _ = server.Close(); serving.Wait() }, nil
}
