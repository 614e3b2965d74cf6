package production

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// The settings for TLS in ConfigFile.
const (
	listenerTLS = "{cert_file: " + Installed + hostCertificate + ", key_file: " + Installed + hostKey + "}"
	poolTLS     = "{ca_file: " + Installed + authorityCertificate + "}"
)

// serverTLSFile has those of the servers, whose files include it.
const (
	serverTLSFile    = "server-tls.conf"
	includeServerTLS = "\ninclude " + Installed + serverTLSFile + "\n"
)

// tlsSteps turn TLS on. No port changes, so the pool's plan, firewalls and the addresses in applications all stay.
var tlsSteps = []step{
	{edit: (*Setup).offerTLS, does: "The proxies accept clients with and without TLS, on the same ports.",
		then: "Turn on TLS in the applications, for both the sentinels and the master, with ca.crt as their authority."},
	{edit: (*Setup).encryptServers, does: "The servers and their replication use TLS."},
	{edit: (*Setup).requireTLS, does: "The proxies require TLS of all clients and servers."},
}

// authoritySteps change to the certificates in nextFolder, which another authority has signed.
var authoritySteps = []step{
	{edit: (*Setup).trustNextAuthority, does: "The machines trust both the old and the new authority.",
		then: "Give all applications the new ca.crt, which has both. Ringmain cannot check this: after the next step, those without it cannot connect."},
	{edit: (*Setup).useNextCertificates, does: "The machines use certificates of the new authority."},
	{edit: (*Setup).trustOnlyNextAuthority, does: "The machines no longer trust the old authority. Applications can take the new ca.crt, which lacks it."},
}

// HasTLS reports whether the generator has given the machines certificates.
func (s *Setup) HasTLS() bool { return s.first().has(serverTLSFile) }

// UseTLS begins to turn TLS on, with the operator's certificates in dir, or with a new authority if dir is "". If TLS is on already, it
// changes to the certificates in dir.
func (s *Setup) UseTLS(dir string) error {
	if s.HasTLS() && dir == "" {
		return cmp.Or(s.checkNoChange(), errors.New("TLS is on already: for new certificates, use --rotate certificates"))
	}
	c, err := newCertificates(s.Hosts, dir)
	if err != nil {
		return err
	}
	if s.HasTLS() && c[authorityCertificate] == bundle(s.first()[authorityCertificate]) {
		return s.certify(s.Hosts, dir)
	}
	if s.hasEndedInRotation() && c[authorityCertificate] == bundle(s.top[nextFolder+authorityCertificate]) {
		s.prepare(c)
		return s.replaceEndedCertificates()
	}
	if s.isHeldUpByEnd() {
		return s.replaceAuthorityAtOnce(dir)
	}
	if err := s.checkNoChange(); err != nil {
		return err
	}
	s.prepare(c)
	if s.HasTLS() {
		return s.takeStep(0, changeAuthority)
	}
	return s.takeStep(0, changeTLS)
}

// beginWithTLS takes all steps of UseTLS at once, for a set-up that does not run yet.
func (s *Setup) beginWithTLS(dir string) error {
	err := s.UseTLS(dir)
	for err == nil && s.IsChanging() {
		err = s.Continue()
	}
	s.Progress = Progress{}
	s.put(StepFile, file{"0\n", plain})
	return err
}

func (s *Setup) isChangingAuthority() bool {
	return slices.Contains(strings.Fields(s.top[changeFile].text), changeAuthority)
}

var errNoTLS = errors.New("this set-up has no TLS from the generator: turn it on with --tls")

// certify gives hosts new certificates of the authority in use: those in dir, or else ones that it issues.
func (s *Setup) certify(hosts []string, dir string) error {
	var c certificates
	var err error
	switch {
	case !s.HasTLS():
		err = errNoTLS
	case s.isChangingAuthority(): // during other changes, a renewal need not wait
		err = s.checkNoChange()
	case dir != "":
		c, err = readCertificates(hosts, dir)
	case !s.top.has(authorityKey):
		err = fmt.Errorf("there is no %s to sign certificates with: bring your own for %s with --certificates DIR, "+
			"or first change to a new authority with --rotate authority", authorityKey, strings.Join(hosts, ", "))
	default:
		c, err = issue(hosts, s.first()[authorityCertificate], s.top[authorityKey])
	}
	if err != nil {
		return err
	}
	for _, host := range hosts {
		f := s.folders[host]
		if err := verify(c, host, f[authorityCertificate]); err != nil {
			return fmt.Errorf("the machines would not accept the certificate of %s (%w): first change their authority, with --certificates or --rotate authority", host, err)
		}
		f[hostCertificate], f[hostKey] = c[host+"/"+hostCertificate], c[host+"/"+hostKey]
	}
	return nil
}

func (s *Setup) prepareOwnAuthority() error {
	if !s.HasTLS() {
		return errNoTLS
	}
	c, err := newCertificates(s.Hosts, "")
	s.prepare(c)
	return err
}

// prepare keeps certificates for the steps that follow.
func (s *Setup) prepare(c certificates) {
	for name, f := range c {
		s.top[nextFolder+name] = f
	}
}

func (s *Setup) trust(authorities file) {
	s.put(authorityCertificate, authorities)
	s.top[authorityCertificate] = authorities
}

func (s *Setup) trustNextAuthority() error {
	next, err := s.next(authorityCertificate)
	if err != nil {
		return err
	}
	s.trust(bundle(s.first()[authorityCertificate], next))
	return s.replaceEndedCertificates()
}

func (s *Setup) useNextCertificates() error { return s.useNextCertificatesOn(s.Hosts) }

func (s *Setup) useNextCertificatesOn(hosts []string) (err error) {
	for _, host := range hosts {
		for _, name := range []string{hostCertificate, hostKey} {
			if s.folders[host][name], err = s.next(host + "/" + name); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Setup) trustOnlyNextAuthority() error {
	next, err := s.next(authorityCertificate)
	s.trust(next)
	delete(s.top, authorityKey)
	if key, isOwn := s.top[nextFolder+authorityKey]; isOwn {
		s.top[authorityKey] = key
	}
	return err
}

func (s *Setup) offerTLS() error {
	for _, name := range []string{hostCertificate, hostKey, authorityCertificate, authorityKey} {
		if s.top.has(name) || s.first().has(name) {
			return fmt.Errorf("--tls would overwrite your %s: rename it, also in the files that name it", name)
		}
	}
	if err := errors.Join(s.trustOnlyNextAuthority(), s.useNextCertificates()); err != nil {
		return err
	}
	s.put(serverTLSFile, file{render(serverTLSFile), plain})
	return s.editConfigs(func(_ string, d *document) {
		for _, listener := range d.children("listeners") {
			if !d.has(listener+".tls") && !strings.HasPrefix(d.get(listener)+d.get(listener+".address"), "unix:") {
				d.set(listener+".tls", listenerTLS)
				d.set(listener+".tls.optional", "true")
			}
		}
		if d.has(mainPool+".tls") || fileAt(d, mainPool+".auth.password_file") != ServerPasswordFile {
			d.fail(errors.New("pool main has its own tls or auth, so go on by hand: see docs/machines.md#let-other-machines-connect"))
		}
		for _, owner := range s.ownServers(d) {
			d.set(owner+".tls", poolTLS)
			d.set(owner+".tls.optional", "true")
		}
	})
}

// plainPort matches the port in the command of a server without TLS.
var plainPort = regexp.MustCompile(` --port %i\b`)

func (s *Setup) encryptServers() error {
	settingsOf := map[string]string{serverUnit: serverSettings, cacheUnit: cacheSettings}
	if s.HasQuorum() {
		settingsOf[quorumUnit] = quorumSettings
	}
	for _, host := range s.Hosts {
		f := s.folders[host]
		for unit, settings := range settingsOf {
			if !f.has(unit) {
				continue
			}
			if err := s.replaceOn(host, unit, plainPort, " --port 0 --tls-port %i", "--port %i in ExecStart"); err != nil {
				return err
			}
			f[settings] = file{f[settings].text + includeServerTLS, f[settings].mode}
		}
	}
	return nil
}

func (s *Setup) requireTLS() error {
	return s.editConfigs(func(_ string, d *document) {
		for _, listener := range d.children("listeners") {
			if fileAt(d, listener+".tls.cert_file") == hostCertificate {
				d.remove(listener + ".tls.optional")
			}
		}
		for _, owner := range s.ownServers(d) {
			d.remove(owner + ".tls.optional")
		}
	})
}
