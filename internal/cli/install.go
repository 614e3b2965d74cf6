package cli

import (
	"context"
	"errors"
	"io"
	"net"
	"path/filepath"
	"strings"
	"syscall"

	"ringmain/internal/api"
	"ringmain/internal/cli/installer"
	"ringmain/internal/cli/production"
	"ringmain/internal/config"
)

var installCommand = Command{
	Name: "install", Arguments: "DIR [--check] [--force] | --init-quorum | --await-quorum | --export",
	Summary: "Install a machine's folder from ringmain generate production: all of it, or nothing",
	Details: `The generated install.sh and apply.sh run this command, as root. It first checks the configuration,
each file that it names, the units, and the servers' settings, with a server on a loopback port. It
refuses a folder with which clients could no longer log in, or proxies would lose a server.

It then creates the users, installs the files, and enables the service and the backup timer. Files
that it replaces are kept as FILE.~1~, FILE.~2~ and so on. Running servers get their changed settings
at once, and it names those that need a restart. Where SELinux is enforced, it labels the servers'
ports and folders.

It starts no service. Afterwards, run systemctl restart ringmain on a new machine. On others, run
systemctl start ringmain, which starts added servers, and then ringmain reload. apply.sh does all that.

If the folders bring a new quorum, run ringmain install --init-quorum on one machine before the
reloads, and then --await-quorum on each. Both leave a record in /etc/ringmain, after which that machine
never initialises it again. Never automate --init-quorum: a reinstalled machine has no record.

--export prints the installed files, with their secrets, for ringmain generate production --recover.`,
}

// runInstall runs `ringmain install`.
func runInstall(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(installCommand, stdout, stderr)
	o := installer.Options{Ask: askBeforeInstalling, Out: stdout}
	flags.BoolVar(&o.CheckOnly, "check", false, "only check the folder")
	flags.BoolVar(&o.Force, "force", false, "accept the harm that a run without this flag names")
	flags.StringVar(&o.Save, "save", "", "first copy the installed files to the new folder `DIR`, for the way back")
	flags.BoolVar(&o.PauseQuorum, "pause-quorum", false, "accept that all locks pause, as for a shorter max_ttl")
	initQuorum := flags.Bool("init-quorum", false, "only initialise the installed quorum, which has never been used")
	awaitQuorum := flags.Bool("await-quorum", false, "only wait for the installed quorum, and record that it is initialised")
	export := flags.Bool("export", false, "only print the installed files, to get a lost folder back")
	rest, code, done := flags.Parse(args)
	switch {
	case done:
		return code
	case *export && (flags.NFlag()+len(rest) > 1 || columnsOf(stdout) > 0):
		return flags.UsageError("--export takes nothing else, and prints secrets: pipe it into ringmain generate production --recover")
	case *export:
		if err := installer.Export(ctx, stdout); err != nil {
			return flags.invalid(installedFile, err)
		}
		return ExitOK
	case *initQuorum || *awaitQuorum:
		if flags.NFlag()+len(rest) > 1 {
			return flags.UsageError("--init-quorum and --await-quorum use the installed files: give one of them, and nothing else")
		}
		if err := installer.AwaitQuorum(ctx, *initQuorum, stdout); err != nil {
			return flags.invalid(installedFile, err)
		}
		return ExitOK
	case len(rest) == 0:
		return flags.UsageError("missing argument DIR")
	case len(rest) > 1:
		return flags.UsageError("unexpected argument %q", rest[1])
	}
	o.Dir = rest[0]
	if err := installer.Run(ctx, o); err != nil {
		return flags.invalid(filepath.Join(o.Dir, production.ConfigFile), err)
	}
	return ExitOK
}

// askBeforeInstalling implements installer.Options.Ask.
func askBeforeInstalling(ctx context.Context, admin config.Admin) (*installer.Proxy, error) {
	proxy := &installer.Proxy{Servers: map[string][]string{}}
	if admin.Address == "" { // it may run, but tells nothing
		return proxy, nil
	}
	o := &operator{address: admin.Address, file: production.Installed + production.ConfigFile}
	v, err := o.verdict(ctx)
	if failed, ok := errors.AsType[*net.OpError](err); ok && errors.Is(failed, syscall.ECONNREFUSED) {
		return nil, nil
	}
	for _, f := range v.Findings {
		switch f.Kind {
		case api.PlainClients:
			proxy.PlainClients = strings.TrimSpace(proxy.PlainClients + " " + printable(f.Text))
		case api.PreviousPassword:
			proxy.PreviousPassword = strings.TrimSpace(proxy.PreviousPassword + " " + printable(f.Text))
		}
	}
	for _, p := range v.Pools {
		for _, s := range p.Servers {
			if s.Address != "" {
				proxy.Servers[p.Name] = append(proxy.Servers[p.Name], s.Address)
			}
			if s.Replication != nil {
				for _, r := range s.Replication.Replicas {
					proxy.Servers[p.Name] = append(proxy.Servers[p.Name], r.Address)
				}
			}
		}
	}
	return proxy, err
}
