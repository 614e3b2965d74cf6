package production

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Rotate begins to replace secrets. Each name is that of a password's file, or one of passwords, token, certificates, authority and raft.
func (s *Setup) Rotate(names []string) error {
	onlyAuthority, onlyCertificates := slices.Equal(names, []string{changeAuthority}), slices.Equal(names, []string{"certificates"})
	if (onlyAuthority || onlyCertificates) && s.hasEndedInRotation() {
		return s.renewInRotation()
	}
	if onlyAuthority && s.isHeldUpByEnd() {
		return s.replaceAuthorityAtOnce("")
	}
	if err := s.checkNoChange(); err != nil && !onlyCertificates {
		return err
	}
	passwords, err := s.passwordFiles()
	if err != nil {
		return err
	}
	if slices.Contains(names, "passwords") {
		if names = slices.Concat(names, passwords); s.first().has(tokenFile) {
			names = append(names, tokenFile)
		}
	}
	var changes []string
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		switch {
		case name == "passwords":
		case name == tokenFile:
			err = s.replaceToken()
		case name == "certificates":
			err = s.certify(s.Hosts, "")
		case name == changeAuthority:
			changes, err = append(changes, name), s.prepareOwnAuthority()
		case name == changeRaft:
			changes = append(changes, name)
		case slices.Contains(passwords, name):
			changes = append(changes, rotationPrefix+name)
		default:
			err = fmt.Errorf("cannot rotate %.80q: name passwords, certificates, authority or raft, or one of the files %s and token",
				name, strings.Join(passwords, ", "))
		}
		if err != nil {
			return err
		}
	}
	if len(changes) == 0 {
		return nil
	}
	return s.takeStep(0, changes...)
}

func (s *Setup) replaceToken() error {
	s.put(tokenFile, newPassword())
	s.Progress.Does = append(s.Progress.Does, "token is new, and the old one is no longer valid.")
	return s.editConfigs(func(_ string, d *document) {
		d.remove("admin.token_env")
		d.set("admin.token_file", Installed+tokenFile)
	})
}

// loginsIn returns the paths of the sections with a password that the set-up decides on. That of a server elsewhere is not its own.
func (s *Setup) loginsIn(d *document) []string {
	paths := d.children("users")
	for _, owner := range slices.Concat(d.children("listeners"), s.ownServers(d)) {
		// Only the password that the servers share is changed in their files.
		if owner != quorumPath || fileAt(d, owner+".auth.password_file") == ServerPasswordFile {
			paths = append(paths, owner+".auth")
		}
	}
	return paths
}

// fileAt returns the name that the file of a setting has in a machine's folder.
func fileAt(d *document, path string) string { return strings.TrimPrefix(d.get(path), Installed) }

// passwordFiles returns the names of the files with the passwords of loginsIn.
func (s *Setup) passwordFiles() (names []string, _ error) {
	err := s.editConfigs(func(host string, d *document) {
		for _, login := range s.loginsIn(d) {
			if name := fileAt(d, login+".password_file"); s.folders[host].has(name) && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	})
	return names, err
}

// previousOf returns the name of the file with a password's predecessor. Outside a rotation, it has the password itself.
func previousOf(name string) string { return path.Join(path.Dir(name), "previous-"+path.Base(name)) }

func passwordSteps(name string) []step {
	add := step{edit: func(s *Setup) error { return s.addPassword(name) }, does: name + " is new, and the old one stays valid."}
	if name != ServerPasswordFile {
		add.then = "Give all clients their new passwords, from any machine's folder."
	}
	return []step{add, {edit: func(s *Setup) error { return s.dropPassword(name) }, does: "The old " + name + " is no longer valid."}}
}

// addPassword makes a new password valid beside the present one.
func (s *Setup) addPassword(name string) error {
	present, next := s.first()[name], newPassword()
	for _, host := range s.Hosts {
		f := s.folders[host]
		if f[name].secret() != present.secret() {
			return fmt.Errorf("%s differs between %s and %s: give all machines the same file", name, s.Hosts[0], host)
		}
		if f.has(previousOf(name)) && f[previousOf(name)].secret() != present.secret() {
			return fmt.Errorf("%s of %s has a second valid password: when no client needs it, copy %s over it, and apply that first", previousOf(name), host, name)
		}
	}
	s.put(previousOf(name), file{present.text, secret})
	s.put(name, next)
	if name == ServerPasswordFile {
		if err := s.setServerLogin(fmt.Sprintf("user default on %q %q ~* &* +@all", ">"+next.secret(), ">"+present.secret())); err != nil {
			return err
		}
	}
	return s.editConfigs(func(_ string, d *document) {
		for _, login := range s.loginsIn(d) {
			if fileAt(d, login+".password_file") == name && fileAt(d, login+".previous_password_file") != previousOf(name) {
				d.set(login+".previous_password_file", quoted(Installed+previousOf(name)))
			}
		}
	})
}

// dropPassword ends the validity of a password's predecessor.
func (s *Setup) dropPassword(name string) error {
	if !s.first().has(name) { // the operator has removed the account meanwhile
		return nil
	}
	present := s.first()[name]
	s.put(previousOf(name), present)
	if name == ServerPasswordFile {
		return s.setServerLogin(fmt.Sprintf("requirepass %q", present.secret()))
	}
	return nil
}

// serverLogin matches the line of serverLoginFile with the servers' passwords.
var serverLogin = regexp.MustCompile(`(?m)^(requirepass .*|user default on .* ~\* &\* \+@all)$`)

func (s *Setup) setServerLogin(line string) error {
	return s.replaceIn(serverLoginFile, serverLogin, line, "a line with requirepass")
}

// raftSteps replace the certificate of the members. Each trusts all certificates in raftCertificate, and presents the first.
var raftSteps = []step{
	{edit: (*Setup).trustNextRaftKey, does: "The Raft members trust a new certificate."},
	{edit: (*Setup).useNextRaftKey, does: "The Raft members use the new certificate."},
	{edit: (*Setup).trustOnlyNextRaftKey, does: "The Raft members no longer trust the old certificate."},
}

func (s *Setup) trustNextRaftKey() error {
	next, err := newRaftKey()
	if err != nil {
		return err
	}
	for name, f := range next {
		s.top[nextFolder+name] = f
	}
	for _, host := range s.members() {
		f := s.folders[host]
		if present := f[raftCertificate]; HasEnded(present.text, present.text) { // as in trustNextAuthority
			f[raftCertificate], f[raftKey] = bundle(next[raftCertificate], present), next[raftKey]
		} else {
			f[raftCertificate] = bundle(present, next[raftCertificate])
		}
	}
	return nil
}

func (s *Setup) useNextRaftKey() error {
	certificate, err := s.next(raftCertificate)
	if err != nil {
		return err
	}
	key, err := s.next(raftKey)
	for _, host := range s.members() {
		f := s.folders[host]
		f[raftCertificate], f[raftKey] = bundle(certificate, f[raftCertificate]), key
	}
	return err
}

func (s *Setup) trustOnlyNextRaftKey() error {
	certificate, err := s.next(raftCertificate)
	for _, host := range s.members() {
		s.folders[host][raftCertificate] = certificate
	}
	return err
}
