package production

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func withEverything() Options {
	o := withQuorum()
	o.TLS, o.Cache, o.KeepBackups = true, "64mb", 3
	return o
}

// exported returns what some machines of a set-up print. They lack the files that no other names.
func exported(t *testing.T, s *Setup, hosts ...string) string {
	var text strings.Builder
	for _, host := range hosts {
		e := Export{Files: map[string][]byte{}}
		for name, f := range s.folders[host] {
			if name != installScript && (name != serverTLSFile || strings.Contains(s.folders[host][serverSettings].text, name)) {
				e.Files[name] = []byte(f.text)
			}
		}
		must(t, json.NewEncoder(&text).Encode(e))
	}
	return text.String()
}

func mustRecover(t *testing.T, exports string, lost ...string) *Setup {
	t.Helper()
	s, err := Recover(strings.NewReader(exports), lost, "")
	must(t, err)
	return mustOpen(t, written(t, s))
}

// checkSameFiles compares the machines' files, apart from their quotes and spaces.
func checkSameFiles(t *testing.T, got, want *Setup, except ...string) {
	t.Helper()
	bare := strings.NewReplacer(" ", "", `"`, "", "\n", "").Replace
	for host, files := range want.folders {
		if len(got.folders[host]) != len(files) {
			t.Errorf("%s has %d files, want %d", host, len(got.folders[host]), len(files))
		}
		for name, f := range files {
			if text := got.folders[host][name].text; bare(text) != bare(f.text) && !slices.Contains(except, name) {
				t.Errorf("%s of %s is\n%s\nwant\n%s", name, host, text, f.text)
			}
		}
	}
}

func TestRecoveredFolderContinuesAChangeFromEachStep(t *testing.T) {
	for name, begin := range map[string]func(*Setup) error{
		"tls":       func(s *Setup) error { return s.UseTLS("") },
		"passwords": func(s *Setup) error { return s.Rotate([]string{"passwords"}) },
		"move in":   func(s *Setup) error { return s.moveIn("redis://:secret@old:7005") },
	} {
		s := mustNew(t, append(slices.Clone(three), "a4"), usual)
		must(t, begin(s))
		for {
			recovered := mustRecover(t, exported(t, s, s.Hosts...))
			checkSameFiles(t, recovered, s)
			if got, want := recovered.top[changeFile].text, s.top[changeFile].text; got != want {
				t.Fatalf("%s: the change under way is %q, want %q", name, got, want)
			}
			if !s.IsChanging() {
				break
			}
			must(t, s.Continue())
			must(t, recovered.Continue())
			checkSameFiles(t, recovered, s)
		}
	}
}

func TestRecoveryDerivesAMachineThatIsLostOrBehind(t *testing.T) {
	hosts := append(slices.Clone(three), "db4")
	for i, host := range hosts {
		s, others := mustNew(t, hosts, withEverything()), slices.Delete(slices.Clone(hosts), i, i+1)
		behind := exported(t, s, host)
		must(t, s.Rotate([]string{"passwords"}))
		checkSameFiles(t, mustRecover(t, behind+exported(t, s, others...)), s)

		recovered := mustRecover(t, exported(t, s, others...), host)
		checkSameFiles(t, recovered, s, hostCertificate, hostKey, authorityCertificate)
		for host, f := range recovered.folders {
			must(t, verify(certificates{host + "/tls.crt": f[hostCertificate], host + "/tls.key": f[hostKey]}, host, recovered.top[authorityCertificate]))
		}
	}
}

func TestRecoveryRefusesWrongInput(t *testing.T) {
	s, other := mustNew(t, three, usual), mustNew(t, three, usual)
	all, two := exported(t, s, three...), exported(t, s, three[1:]...)
	for _, c := range []struct{ input, lost, want string }{
		{"", "", "is empty"},
		{"Welcome!\n" + all, "", "part 1 of the input"},
		{all[:len(all)-9], "", "part 3 of the input"},
		{strings.Replace(all, `"token"`, `"../token"`, 1), "", "part 1 of the input"},
		{all + two, "", "twice"},
		{two, "", `lacks the machine "db1"`},
		{two, "db9", "only the machines that are lost"},
		{all, "db1", "only the machines that are lost"},
		{two + exported(t, other, "db1"), "", "different set-ups"},
	} {
		if _, err := Recover(strings.NewReader(c.input), strings.Fields(c.lost), ""); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}
