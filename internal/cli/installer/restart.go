package installer

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"ringmain/internal/cli/production"
	"ringmain/internal/config"
)

// This file finds the mistakes that a trial as root does not show, and that would only strike at the next restart.

func (c *change) checkRestart(ctx context.Context) error {
	errs := []error{c.after.checkServersAreStarted(), c.after.checkQuorumIsStarted(), c.after.checkListeners(), c.checkRaft()}
	for _, path := range slices.Sorted(maps.Keys(c.after.outside)) {
		errs = append(errs, checkReadable(ctx, path, c.after.outside[path]))
	}
	for _, s := range c.after.servers {
		if err := errors.Join(s.checkBind(), c.checkPlaces(s)); err != nil {
			return errors.Join(append(errs, err)...) // the other servers have the same file
		}
	}
	return errors.Join(errs...)
}

// checkServersAreStarted returns an error if a node counts on a generated server of this machine that has no unit.
func (s *fileSet) checkServersAreStarted() error {
	for _, pool := range s.config.Pools {
		if pool.Auth.Password.File() != s.stage+production.ServerPasswordFile {
			continue
		}
		for _, n := range pool.Nodes {
			for _, address := range n.Servers() {
				host, port, _ := net.SplitHostPort(address)
				if host == s.host() && s.serverOn(port) == nil && !hasOwnAccess(pool, address) {
					return fmt.Errorf("%s lists %s, but %s starts no server on that port: correct one of them, as with Wants=ringmain-server@%s.service",
						production.ConfigFile, address, production.ServersFile, port)
				}
			}
		}
	}
	return nil
}

func (s *fileSet) checkListeners() error {
	addresses := []string{s.config.Admin.ProbeAddress, s.config.Topology.Raft.ListenAddress()}
	for _, l := range s.config.Listeners {
		addresses = append(addresses, l.Address)
	}
	for _, address := range addresses {
		if host, _, _ := net.SplitHostPort(address); isForeign(host) {
			return fmt.Errorf("%s listens on %s, but this machine lacks that address: correct it", production.ConfigFile, address)
		}
	}
	return nil
}

// isForeign reports whether a host is an IP address on which this machine cannot listen.
func isForeign(host string) bool {
	if net.ParseIP(host) == nil {
		return false
	}
	l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	return err != nil || l.Close() != nil
}

func (s *server) checkBind() error {
	hosts := strings.Fields(s.last("bind"))
	if i := slices.IndexFunc(hosts, isForeign); i >= 0 { // with a minus before it, an address may be missing
		return fmt.Errorf("the servers bind %s, but this machine lacks that address: correct it", hosts[i])
	}
	isReachable := func(host string) bool {
		return host != "localhost" && !net.ParseIP(strings.TrimPrefix(host, "-")).IsLoopback()
	}
	if len(hosts) > 0 && !slices.ContainsFunc(hosts, isReachable) {
		return errors.New("the servers bind only loopback addresses: add the one at which the other machines reach them")
	}
	return nil
}

// checkPlaces returns an error if a server would not find its data, or could not write its log.
func (c *change) checkPlaces(s *server) error {
	if before := c.before.serverOn(s.port); before != nil {
		for name, byDefault := range map[string]string{"dir": "", "appenddirname": "appendonlydir", "appendfilename": "appendonly.aof"} {
			if is, wanted := before.last(name), s.last(name); is != wanted && is+wanted != byDefault {
				return fmt.Errorf("with another %s, the server on port %s would restart without its data: put %q back, or stop it and move its files", name, s.port, is)
			}
		}
	}
	unit := c.after.files[s.unit].text
	isConfined := slices.Contains(valuesIn(unit, "ProtectSystem"), "strict") && len(valuesIn(unit, "LogsDirectory"))+len(valuesIn(unit, "ReadWritePaths")) == 0
	if log := s.last("logfile"); isConfined && strings.HasPrefix(log, "/") && !strings.HasPrefix(log, s.last("dir")+"/") {
		return fmt.Errorf("%s does not let the server write its logfile %s: remove that setting, or add LogsDirectory= to the unit", s.unit, log)
	}
	return nil
}

// hiddenFromUnits matches the paths that ProtectHome and PrivateTmp hide.
var hiddenFromUnits = regexp.MustCompile(`^/(home|root|run/user|tmp|var/tmp)/`)

// checkReadable returns an error if the service of a user cannot read a file that the folder does not bring.
func checkReadable(ctx context.Context, path, user string) error {
	_, errUser := findUser(ctx, user)
	_, isDenied := errors.AsType[*exec.ExitError](execute(ctx, "runuser", "-u", user, "--", "test", "-r", path))
	if hiddenFromUnits.MatchString(path) || errUser == nil && isDenied {
		return fmt.Errorf("the service %s cannot read %s: put that file into the folder, and name it as %sNAME", user, path, production.Installed)
	}
	return nil
}

// checkRaft returns an error if the other members, which have what is installed here, would not know this one.
func (c *change) checkRaft() error {
	if c.before.config == nil {
		return nil
	}
	is, wanted := c.before.config.Topology.Raft, c.after.config.Topology.Raft
	if is.Address != "" && wanted.Address != is.Address {
		return fmt.Errorf("this machine is the Raft member %s, but %s has topology.raft.address %q: put its own section topology back",
			is.Address, production.ConfigFile, wanted.Address)
	}
	if hasEnded(is.Secure) && !hasEnded(wanted.Secure) { // they refuse it already
		return nil
	}
	isCatchingUp := c.after.steps() > c.before.steps()+1
	if is.Secure.On && wanted.Secure.On && !isCatchingUp && (!trusts(is.Secure, wanted.Secure) || !trusts(wanted.Secure, is.Secure)) {
		return errors.New("this Raft member and the others would not accept each other's certificates: put the present files back, " +
			"and use --rotate raft of ringmain generate production")
	}
	return nil
}

// trusts reports whether one Raft member accepts the signature of another's certificate.
func trusts(one, other config.PoolTLS) bool {
	read := func(files config.CertificateFiles) *config.Credentials {
		text, _ := files.Read() // the configuration is valid
		credentials, _ := files.Credentials(text)
		return credentials
	}
	own, others := read(one.Files()), read(other.Files())
	if own == nil || others == nil || len(others.Certificates) == 0 {
		return false
	}
	shown := others.Certificates[0]
	options := x509.VerifyOptions{Roots: own.CAs, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
	for _, encoded := range shown.Certificate[1:] {
		if issuer, err := x509.ParseCertificate(encoded); err == nil {
			options.Intermediates.AddCert(issuer)
		}
	}
	_, err := shown.Leaf.Verify(options)
	_, isUnknown := errors.AsType[x509.UnknownAuthorityError](err) // one that has ended must be replaceable
	return !isUnknown
}
