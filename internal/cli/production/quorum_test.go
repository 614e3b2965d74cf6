package production

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var usualPatterns = Patterns{Locks: []string{"lock:*"}, Counters: []string{"serial:*"}}

func addUsualPatterns(s *Setup) error { return s.AddPatterns(usualPatterns) }

func withQuorum() Options {
	o := usual
	o.Quorum = &usualPatterns
	return o
}

func TestMembersRunTheQuorumAndAllProxiesUseIt(t *testing.T) {
	for members, hosts := range map[int][]string{3: append(slices.Clone(three), "0-follower"), 5: append(slices.Clone(three), "db4", "db5", "db6")} {
		dir := written(t, mustNew(t, hosts, withQuorum()))
		first := configOf(t, dir, "db1")
		takeAllSteps(t, dir, func(s *Setup) error { return s.AddHosts([]string{"later"}, "") })
		takeAllSteps(t, dir, func(s *Setup) error { return s.UseTLS("") })
		s := mustOpen(t, dir)
		for host, f := range s.folders {
			c := configOf(t, dir, host)
			if q := c.Quorums[quorumName]; len(q.Nodes) != members || q.SetHash() != first.Quorums[quorumName].SetHash() || !q.Secure.Required() ||
				c.SettingsHash(quorumName) != first.SettingsHash(quorumName) || len(c.Patterns()) != 2 || !slices.Equal(c.Databases, []int{0, 1}) {
				t.Errorf("%s has this file:\n%s", host, f[ConfigFile].text)
			}
			for name, part := range map[string]string{ServersFile: "Wants=ringmain-quorum@7201.", quorumUnit: "quorum.conf --port 0 --tls-port", quorumSettings: includeServerTLS} {
				if strings.Contains(f[name].text, part) != s.IsMember(host) {
					t.Errorf("%s of %s (a member: %t) is:\n%s", name, host, s.IsMember(host), f[name].text)
				}
			}
		}
	}
}

func TestGeneratedLocksLastTwoMinutesAndSayWhatThatCosts(t *testing.T) {
	dir := written(t, mustNew(t, three, withQuorum()))
	text := mustOpen(t, dir).folders["db1"][ConfigFile].text
	if configOf(t, dir, "db1").Locks[0].MaxTTL.String() != "2m" || !strings.Contains(text, "does not vote for as long") {
		t.Errorf("the file is:\n%s", text)
	}
}

func TestQuorumTakesPartInEachStepOfTLSAndRotation(t *testing.T) {
	useTLS := func(s *Setup) error { return s.UseTLS("") }
	rotate := func(s *Setup) error { return s.Rotate([]string{"passwords", "authority"}) }
	for _, changes := range [][]func(*Setup) error{{addUsualPatterns, useTLS, rotate}, {useTLS, addUsualPatterns, rotate}} {
		dir := written(t, mustNew(t, three, usual))
		for _, change := range changes {
			for edit, more := change, true; more; edit = (*Setup).Continue {
				s := mustOpen(t, dir)
				must(t, edit(s))
				_, err := s.Update(dir)
				must(t, err)
				more = s.IsChanging()
				if s.HasQuorum() {
					checkQuorumIsLikePool(t, s, dir)
				}
			}
		}
	}
}

func checkQuorumIsLikePool(t *testing.T, s *Setup, dir string) {
	t.Helper()
	c, f := configOf(t, dir, "db1"), s.folders["db1"]
	if q, pool := c.Quorums[quorumName], c.Pools["main"]; q.Secure != pool.Secure || q.Auth.Password.Reveal() != pool.Auth.Password.Reveal() ||
		q.Auth.PreviousPassword.Reveal() != pool.Auth.PreviousPassword.Reveal() {
		t.Errorf("the quorum lacks the pool's login or TLS:\n%s", f[ConfigFile].text)
	}
	for own, pools := range map[string]string{quorumUnit: serverUnit, quorumSettings: serverSettings} {
		if strings.Count(f[own].text, "-tls") != strings.Count(f[pools].text, "-tls") {
			t.Errorf("%s and %s differ in TLS", own, pools)
		}
	}
}

func TestOnlyAddingTheQuorumDeclaresItNew(t *testing.T) {
	expectNew := func(dir string, want ...string) {
		t.Helper()
		var got []string
		must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, err error) error {
			if filepath.Base(name) == newQuorumFile {
				got = append(got, name)
			}
			return err
		}))
		if !slices.Equal(got, want) {
			t.Errorf("the quorum is declared new in %q, want %q", got, want)
		}
	}
	expectNew(written(t, mustNew(t, three, withQuorum())), newQuorumFile)
	dir := written(t, mustNew(t, three, usual))
	expectNew(dir)
	takeAllSteps(t, dir, addUsualPatterns)
	takeAllSteps(t, dir, func(s *Setup) error { return s.Rotate([]string{"password"}) })
	expectNew(dir, newQuorumFile)
	grown, err := grow(dir, []string{"db4"})
	must(t, err)
	expectNew(written(t, grown))

	must(t, os.Remove(filepath.Join(dir, newQuorumFile))) // as apply.sh does
	earlier, err := OpenEarlier(dir)
	must(t, err)
	_, err = earlier.Update(dir)
	must(t, err)
	takeAllSteps(t, dir, (*Setup).Continue)
	takeAllSteps(t, dir, func(s *Setup) error { return s.AddPatterns(Patterns{Locks: []string{"more:*"}}) })
	expectNew(dir)
}

func TestEarlierFoldersKeepTheirDatabasesAndTheirOwnQuorum(t *testing.T) {
	const own = "quorums:\n  own: {nodes: [a:1, b:1, c:1], auth: {password_file: /etc/ringmain/server-password}}\n"
	dir := written(t, mustNew(t, three, usual))
	for _, host := range three {
		edit(t, filepath.Join(dir, host, ConfigFile), "databases: [0, 1]", own)
	}
	takeAllSteps(t, dir, addUsualPatterns)
	takeAllSteps(t, dir, func(s *Setup) error { return s.SetCache("64mb") })
	_, last := takeAllSteps(t, dir, func(s *Setup) error { return s.UseTLS("") })
	if c := configOf(t, dir, "db1"); len(c.Databases) > 0 || c.Quorums["own"].Secure.On || !c.Quorums[quorumName].Secure.On {
		t.Errorf("the file has become:\n%s", last[ConfigFile].text)
	}
}

func TestPatternsAreCheckedAddedOnceAndStayText(t *testing.T) {
	for want, p := range map[string]Patterns{
		"name the quorum's keys": {}, "1 to 1024 bytes": {Locks: []string{""}}, "reserved": {Counters: []string{"__ringmain:*"}},
		"pattern of locks.0": {Counters: []string{"lock:*"}},
	} {
		if err := mustNew(t, three, withQuorum()).AddPatterns(p); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", p, err, want)
		}
	}
	odd := []string{"lock:*", ":1:*", `a"b\?*`, "${HOME}*", "x\ny*", "ü # [ab]*"}
	s := mustNew(t, three, withQuorum())
	must(t, s.AddPatterns(Patterns{Locks: odd}))
	must(t, s.AddPatterns(Patterns{Locks: odd}))
	var got []string
	for _, l := range configOf(t, written(t, s), "db1").Locks {
		got = append(got, l.Keys)
	}
	if !slices.Equal(got, odd) {
		t.Errorf("the patterns are %q", got)
	}
}
