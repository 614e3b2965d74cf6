package production

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func mustOpen(t *testing.T, dir string) *Setup {
	t.Helper()
	s, err := Open(dir)
	must(t, err)
	return s
}

// takeAllSteps makes a change in dir, and checks that the machines of any two neighbouring steps accept each other.
func takeAllSteps(t *testing.T, dir string, begin func(*Setup) error) (first, last folder) {
	t.Helper()
	first = mustOpen(t, dir).folders["db1"]
	for edit := begin; ; edit = (*Setup).Continue {
		before, s := mustOpen(t, dir), mustOpen(t, dir)
		must(t, edit(s))
		_, err := s.Update(dir)
		must(t, err)
		for _, host := range s.Hosts {
			configOf(t, dir, host)
		}
		checkAccepts(t, before.folders["db1"], s.folders["db1"])
		checkAccepts(t, s.folders["db1"], before.folders["db1"])
		if !s.IsChanging() {
			return first, s.folders["db1"]
		}
	}
}

// checkAccepts checks that a proxy with some files can use the servers and the Raft member of db1 with others.
func checkAccepts(t *testing.T, proxy, other folder) {
	t.Helper()
	login := other[serverLoginFile].text
	if !strings.Contains(login, proxy[ServerPasswordFile].secret()) && !strings.Contains(login, proxy[previousOf(ServerPasswordFile)].secret()) {
		t.Error("the server has none of the proxy's passwords")
	}
	d, isEncrypted := document{text: proxy[ConfigFile].text}, strings.Contains(other[serverUnit].text, "--tls-port")
	if d.has(mainPool+".tls") != isEncrypted && !d.has(mainPool+".tls.optional") {
		t.Errorf("only one side has TLS; the server: %t", isEncrypted)
	}
	if isEncrypted {
		must(t, verify(certificates{"db1/tls.crt": other[hostCertificate], "db1/tls.key": other[hostKey]}, "db1", proxy[authorityCertificate]))
	}
	must(t, verify(certificates{raftName + "/tls.crt": other[raftCertificate], raftName + "/tls.key": other[raftKey]}, raftName, proxy[raftCertificate]))
}

func TestTLSInStepsEndsLikeANewSetupWithIt(t *testing.T) {
	o := usual
	o.Cache = "64mb"
	_, got := takeAllSteps(t, written(t, mustNew(t, three, o)), func(s *Setup) error { return s.UseTLS("") })
	o.TLS = true
	s := mustNew(t, three, o)
	for _, name := range []string{ConfigFile, serverUnit, serverSettings, cacheUnit, cacheSettings} {
		if want := s.folders["db1"][name].text; got[name].text != want || !strings.Contains(want, "tls") || strings.Contains(want, "optional") {
			t.Errorf("%s is\n%s\nand in a new set-up\n%s", name, got[name].text, want)
		}
	}
	if got.has(authorityKey) || !s.top.has(authorityKey) {
		t.Error("the authority's key is not only at the top")
	}
}

func TestRotationLeavesNoOldSecret(t *testing.T) {
	o := usual
	o.TLS = true
	dir := written(t, mustNew(t, three, o))
	for range 2 {
		first, last := takeAllSteps(t, dir, func(s *Setup) error { return s.Rotate([]string{"passwords", "authority", "raft"}) })
		for name, old := range first {
			for holder, f := range last {
				if (old.mode == secret || strings.HasSuffix(name, ".crt")) && strings.Contains(f.text, old.secret()) {
					t.Errorf("%s still has the old %s", holder, name)
				}
			}
		}
	}
	first, last := takeAllSteps(t, dir, func(s *Setup) error { return s.Rotate([]string{"certificates"}) })
	if first[hostKey] == last[hostKey] || first[authorityCertificate] != last[authorityCertificate] {
		t.Error("a renewal keeps the key, or changes the authority")
	}
}

// operatorCertificates returns a folder for --certificates, from a new authority.
func operatorCertificates(t *testing.T, hosts ...string) string {
	c, err := newCertificates(hosts, "")
	must(t, err)
	dir := t.TempDir()
	for name, f := range c {
		must(t, f.write(filepath.Join(dir, strings.Replace(name, "/tls", "", 1))))
	}
	return dir
}

func TestOperatorsCertificatesAreCheckedAndCanChangeTheirAuthority(t *testing.T) {
	o := usual
	for want, spoil := range map[string]func(dir string) error{
		"no such file":   func(dir string) error { return os.Remove(dir + "/db1.key") },
		"does not match": func(dir string) error { return os.Rename(dir+"/ca.key", dir+"/db1.key") },
		"unknown auth":   func(dir string) error { return os.Rename(operatorCertificates(t)+"/ca.crt", dir+"/ca.crt") },
		"not db1": func(dir string) error {
			must(t, os.Rename(dir+"/10.0.0.2.key", dir+"/db1.key"))
			return os.Rename(dir+"/10.0.0.2.crt", dir+"/db1.crt")
		},
	} {
		o.Certificates = operatorCertificates(t, three...)
		must(t, spoil(o.Certificates))
		if _, err := New(three, o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	o.Certificates = operatorCertificates(t, three...)
	dir, others := written(t, mustNew(t, three, o)), operatorCertificates(t, append(slices.Clone(three), "db4")...)
	if mustOpen(t, dir).AddHosts([]string{"db4"}, "") == nil || mustOpen(t, dir).AddHosts([]string{"db4"}, others) == nil {
		t.Error("a machine is added without a certificate that the others trust")
	}
	takeAllSteps(t, dir, func(s *Setup) error { return s.UseTLS(others) })
	takeAllSteps(t, dir, func(s *Setup) error { return s.AddHosts([]string{"db4"}, others) })
	if l := configOf(t, dir, "db4").Listeners[0]; !l.Secure.On || l.Announce != "db4:6380" {
		t.Errorf("the new machine has the listener %+v", l)
	}
}

func TestOldServersLoginStaysTextAndLeavesWithIt(t *testing.T) {
	o := usual
	o.MoveIn = "rediss://a%22$%7Bb%7D:p%40ss%20word@old.example:6380/2?ssl_ca_certs=" + operatorCertificates(t) + "/ca.crt"
	dir := written(t, mustNew(t, three, o))
	pool := configOf(t, dir, "db1").Pools["main"]
	if own := pool.Addresses[0]; len(pool.Nodes) != 1 || own.Auth.Username != `a"${b}` || own.Auth.Password.Reveal() != "p@ss word" ||
		!own.Secure.On || !slices.Equal(pool.Moves.KeepData, []string{"old.example:6380"}) {
		t.Errorf("the pool is %+v", pool)
	}
	_, last := takeAllSteps(t, dir, (*Setup).Continue)
	for name, f := range last {
		if strings.Contains(f.text, "p@ss") || strings.Contains(f.text, "old.example") {
			t.Errorf("%s still knows the old server", name)
		}
	}
	if nodes, err := nodesIn(last[ConfigFile].text); err != nil || !slices.Equal(nodes, addNodes(nil, nil, three)) {
		t.Errorf("the nodes are %v (%v)", nodes, err)
	}
}

func TestUpdateKeepsTheOperatorsFilesAndTheEarlierOnes(t *testing.T) {
	dir := written(t, mustNew(t, three, usual))
	own := []string{"notes.txt", ".git/HEAD", "db1/tls/mine.crt"}
	for _, name := range own {
		must(t, file{"mine", plain}.write(filepath.Join(dir, name)))
	}
	edit(t, filepath.Join(dir, "db1", serverSettings), "repl-backlog-size 64mb", "repl-backlog-size 5mb")
	first, last := takeAllSteps(t, dir, func(s *Setup) error { return s.SetMemory("2gb") })
	for _, want := range []string{"\nmaxmemory 2048mb\n", " replica 1024mb ", "repl-backlog-size 5mb"} {
		if !strings.Contains(last[serverSettings].text, want) {
			t.Errorf("server.conf lacks %q", want)
		}
	}
	for _, name := range own {
		_, err := os.Stat(filepath.Join(dir, name))
		must(t, err)
	}
	if !maps.Equal(first, mustOpen(t, filepath.Join(dir, EarlierFolder, "0")).folders["db1"]) {
		t.Error("the earlier files are lost")
	}
}

func TestGrowingReadsFilesFromWindows(t *testing.T) {
	s := mustNew(t, three, usual)
	want, err := grow(written(t, s), []string{"db4"})
	must(t, err)
	for _, files := range s.folders {
		for name, f := range files {
			files[name] = file{"\ufeff" + strings.ReplaceAll(f.text, "\n", "\r\n"), f.mode &^ 0o111}
		}
	}
	got, err := grow(written(t, s), []string{"db4"})
	must(t, err)
	for host, files := range want.folders {
		if !maps.Equal(files, got.folders[host]) {
			t.Errorf("%s gets other files", host)
		}
	}
}

func TestGoingBackLosesNoLaterEdit(t *testing.T) {
	dir := written(t, mustNew(t, three, usual))
	first, _ := takeAllSteps(t, dir, func(s *Setup) error { return s.Rotate([]string{"password"}) })
	if s, err := OpenEarlier(dir); err != nil || !s.IsChanging() || s.first()["previous-password"] != first["password"] {
		t.Errorf("the last step cannot be taken back (%v)", err)
	}
	edit(t, filepath.Join(dir, "db1", ConfigFile), "spread: []", "spread: [edited]")
	if _, err := OpenEarlier(dir); err == nil {
		t.Error("an edit would be lost")
	}
}

func TestUpdateKeepsLinksAndNoticesCopiedAndMissingFolders(t *testing.T) {
	dir := written(t, mustNew(t, append(slices.Clone(three), "db4"), usual))
	must(t, os.Symlink(raftCertificate, dir+"/db1/link"))
	takeAllSteps(t, dir, func(s *Setup) error { return s.SetMemory("2gb") })
	_, err := os.Readlink(dir + "/db1/link")
	must(t, err)
	must(t, os.RemoveAll(dir+"/db4"))
	if _, err := mustOpen(t, dir).Update(dir); err == nil || !strings.Contains(err.Error(), "lacks the folder") {
		t.Errorf("without a folder: %v", err)
	}
	must(t, os.CopyFS(dir+"/db1.bak", os.DirFS(dir+"/db1")))
	if _, err := Open(dir); err == nil || !strings.Contains(err.Error(), "is a copy") {
		t.Errorf("with a copy: %v", err)
	}
}
