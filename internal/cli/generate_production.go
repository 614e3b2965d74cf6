package cli

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"

	"ringmain/internal/cli/production"
)

// productionFlags are the flags of `ringmain generate production`.
type productionFlags struct {
	out, grow, server, maxMemory, spread *string
	keepBackups                          *int
}

func addProductionFlags(flags *Flags) productionFlags {
	return productionFlags{
		out:         flags.String("out", "production", "create the folder `DIR`"),
		grow:        flags.String("grow", "", "add the hosts to the set-up in `DIR`, which stays unchanged"),
		server:      flags.String("server", "redis-server", "the servers run `PROGRAM`, such as valkey-server"),
		maxMemory:   flags.String("maxmemory", "1gb", "each server holds `SIZE`: at most a sixth of a machine's memory"),
		spread:      flags.list("spread", "spread only the keys with these `PREFIXES`, such as cache:,session:"),
		keepBackups: flags.Int("keep-backups", 7, "each Raft member keeps `N` daily backups; 0 for no timer in a new set-up"),
	}
}

// generate runs `ringmain generate production`.
func (p productionFlags) generate(flags *Flags, hosts []string) int {
	if *p.out == "" || flags.Given("grow") && *p.grow == "" { // perhaps an unset variable of a script
		return flags.UsageError("--out and --grow need a folder")
	}
	setup, err := p.setup(flags, hosts)
	if err == nil {
		err = setup.Write(*p.out)
	}
	if err == nil {
		_, err = io.WriteString(flags.stdout, describeSetup(setup, *p.out)+p.nextSteps(setup, hosts))
	}
	if err != nil {
		return flags.Fail(err)
	}
	return ExitOK
}

func (p productionFlags) setup(flags *Flags, hosts []string) (*production.Setup, error) {
	switch {
	case *p.grow == "":
		options := production.Options{Server: *p.server, MaxMemory: *p.maxMemory, KeepBackups: *p.keepBackups}
		for prefix := range strings.SplitSeq(*p.spread, ",") {
			if prefix = strings.TrimSpace(prefix); prefix != "" {
				options.Spread = append(options.Spread, prefix)
			}
		}
		setup, err := production.New(hosts, options)
		if err != nil {
			return nil, usageError(err.Error())
		}
		return setup, nil
	case len(hosts) == 0 && !flags.Given("keep-backups"):
		return nil, usageError(fmt.Sprintf("missing argument HOST: name the machines to add to %s", *p.grow))
	case *p.keepBackups == 0:
		return nil, usageError("--grow removes no timer: leave --keep-backups 0 out. To stop the backups, delete ringmain-backup.timer " +
			"from the folders, and run systemctl disable --now ringmain-backup.timer on each member")
	case slices.ContainsFunc([]string{"server", "maxmemory", "spread"}, flags.Given):
		return nil, usageError(fmt.Sprintf("--grow keeps the settings: to change one, edit the files in %s", *p.grow))
	}
	setup, err := production.Grow(*p.grow, hosts)
	if err == nil && flags.Given("keep-backups") {
		err = setup.KeepBackups(*p.keepBackups)
	}
	return setup, err
}

// describeSetup says what runs where.
func describeSetup(s *production.Setup, dir string) string {
	var text strings.Builder
	fmt.Fprintf(&text, "Created %s. Keep it, and keep it secret: it has the passwords, and you need it to add or replace a machine.\n\n", printable(dir))
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "MACHINE\tPROXY\tPRIMARY OF\tREPLICA OF")
	for _, host := range s.Hosts {
		role := "follower"
		if s.IsMember(host) {
			role = "Raft member"
		}
		var primaries, replicas []string
		for _, n := range s.Nodes {
			switch server := fmt.Sprintf("%s (port %d)", printable(n.Name), n.Port); host {
			case n.Primary:
				primaries = append(primaries, server)
			case n.Replica:
				replicas = append(replicas, server)
			}
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", host, role, strings.Join(primaries, ", "), strings.Join(replicas, ", "))
	}
	_ = table.Flush() // a Builder never fails
	return text.String() + describeTimers(s)
}

// describeTimers says which machines make backups.
func describeTimers(s *production.Setup) string {
	var lines strings.Builder
	for _, host := range s.Hosts {
		if backups := s.BackupsOf(host); backups != "" {
			fmt.Fprintf(&lines, "  %s: %s\n", host, backups)
		}
	}
	if lines.Len() == 0 {
		return "\nNo machine makes backups. For daily ones, run this command with --keep-backups 7.\n"
	}
	return "\nEach of these makes its own backups of the whole pool, in /var/lib/ringmain-backup:\n" + lines.String()
}

// nextSteps returns the commands that lead to a serving pool. added are the hosts of the command line.
func (p productionFlags) nextSteps(s *production.Setup, added []string) string {
	var text strings.Builder
	if *p.grow == "" && *p.spread == "" {
		text.WriteString("\nAll keys will share node a, until you name the prefixes of independent keys in spread: see docs/keys.md.\n")
	}
	target := "$host:"
	if strings.Contains(strings.Join(s.Hosts, ""), ":") {
		target = `"[$host]:"` // scp needs brackets around an IPv6 address
	}
	install := fmt.Sprintf(`  for host in %s; do
    scp -rp %s/$host %s
    ssh $host "sudo $host/install.sh && rm -r $host"
  done
`, strings.Join(s.Hosts, " "), shellPath(*p.out), target)
	if len(added) == 0 {
		return "\nInstall the files:\n\n" + install
	}
	fmt.Fprintf(&text, "\nInstall the packages of Ringmain and of Redis or Valkey on %s. Then install the files, and start:\n\n%s", strings.Join(added, ", "), install)
	fmt.Fprintf(&text, "  for host in %s; do ssh $host sudo systemctl restart ringmain; done\n", strings.Join(added, " "))
	if earlier := s.Hosts[:len(s.Hosts)-len(added)]; len(earlier) > 0 {
		fmt.Fprintf(&text, "  for host in %s; do ssh $host 'sudo systemctl start ringmain && sudo ringmain reload'; done\n", strings.Join(earlier, " "))
	}
	fmt.Fprintf(&text, "  ssh %s sudo ringmain status --wait 5m\n\ndocs/production.md shows how to connect applications.\n", s.Hosts[0])
	return text.String()
}

var plainPath = regexp.MustCompile(`^[\w./][\w./-]*$`)

// shellPath returns a local path as an argument for scp in a shell.
func shellPath(path string) string {
	if plainPath.MatchString(path) {
		return path
	}
	if !strings.HasPrefix(path, "/") {
		path = "./" + path // neither a flag nor a host
	}
	return "'" + strings.ReplaceAll(printable(path), "'", `'\''`) + "'"
}
