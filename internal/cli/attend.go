package cli

import (
	"context"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"

	"ringmain/health"
	"ringmain/internal/config"
	"ringmain/internal/kube"
	"ringmain/internal/redisconn"
)

var attendCommand = Command{
	Name: "attend", Arguments: "[POOL] --address ADDRESS --members LIST --hold FILE [--server HOST:PORT] [--password-file FILE] " +
		"[--probe-address HOST:PORT]",
	Summary: "Run beside a server, and take it out of its node before it stops",
	Details: `The Helm chart runs this command in the Pod of each server of a durable pool, which must have
hand_over: true. It creates the file of --hold. When it gets SIGTERM, it announces the server's
stop, waits until the server is neither the primary nor a replica in use, and deletes the file.
The server must keep running while the file exists.

With RINGMAIN_HAS_VOLUME=true, which says that the server's data outlasts its Pod, it also deletes
the file once no member has had a Pod for two minutes.` + poolDetails,
}

// hasVolumeVariable is no flag for the same reason as volumeVariable.
const hasVolumeVariable = "RINGMAIN_HAS_VOLUME"

// runAttend runs `ringmain attend`.
func runAttend(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(attendCommand, stdout, stderr)
	address := flags.String("address", "", "the `ADDRESS` of the server, as in the pool's nodes")
	list := flags.list("members", "a `LIST` with the admin.probe_address of every member, separated by commas")
	hold := flags.String("hold", "", "the `FILE` that exists while the server must run")
	server := flags.String("server", "127.0.0.1:6379", "connect to the server at `HOST:PORT`")
	passwordFile := flags.String("password-file", "", "the `FILE` with the server's password")
	probes := flags.String("probe-address", "", "serve /readyz at `HOST:PORT`: it succeeds while the server is the primary or in sync")
	rest, code, done := flags.Parse(args)
	switch {
	case done:
		return code
	case len(rest) == 1 && rest[0] == "": // perhaps an unset variable of a script
		return flags.UsageError("POOL is empty")
	case len(rest) > 1:
		return flags.UsageError("unexpected argument %q", rest[1])
	case *hold == "":
		return flags.UsageError("missing flag --hold")
	}
	if config.MayHaveLogin(*address) || config.MayHaveLogin(*server) {
		return flags.UsageError("--address and --server: %v, and use --password-file", config.ErrLogin)
	}
	if _, _, err := net.SplitHostPort(*address); err != nil {
		return flags.UsageError("--address needs HOST:PORT, has %q", *address)
	}
	members, err := splitAddresses("--members", *list)
	if err != nil {
		return flags.UsageError("%v", err)
	}
	password, err := followPassword(*passwordFile)
	if err != nil {
		return flags.Fail(err)
	}
	client := redisconn.New(health.Target{Network: "tcp", Address: *server, Timeout: probeTimeout, Password: password})
	defer func() { _ = client.Close() }()
	a := &kube.Attendant{
		Address: *address, Server: client, Members: members, HasVolume: os.Getenv(hasVolumeVariable) == "true",
		Lookup: net.DefaultResolver.LookupHost, Log: slog.New(slog.NewTextHandler(stderr, nil)),
	}
	if len(rest) > 0 {
		a.Pool = rest[0]
	}
	if *probes != "" {
		stop, err := serveReadiness(*probes, a.Ready)
		if err != nil {
			return flags.Fail(err)
		}
		defer stop()
	}
	if err := os.WriteFile(*hold, nil, 0o644); err != nil {
		return flags.Fail(err)
	}
	a.Run(ctx)
	if err := a.Leave(context.WithoutCancel(ctx)); err != nil { // the Pod's grace period limits it
		return flags.Fail(err)
	}
	if err := os.Remove(*hold); err != nil {
		return flags.Fail(err)
	}
	return ExitOK
}

// followPassword returns a function that reads the password for each new connection, because it can be rotated. While the file cannot be
// read, that returns the first one. file may be "".
func followPassword(file string) (func() string, error) {
	if file == "" {
		return func() string { return "" }, nil
	}
	first, err := os.ReadFile(file)
	return func() string {
		text, err := os.ReadFile(file)
		if err != nil {
			text = first
		}
		return strings.TrimRight(string(text), "\r\n")
	}, err
}
