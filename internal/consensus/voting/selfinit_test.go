package voting

import "testing"

func TestServerGetsTheTermsWithItsIdentity(t *testing.T) {
	f := newFixture(t, 3, None, func(s *Settings) { s.Terms = "t1" })
	m := f.models[0]
	f.set.servers[0].examining = true // so nothing is published afterwards
	if f.set.servers[0].initialise(); m.keys[IdentityKey] == "" || m.keys[TermsKey] != "t1" {
		t.Errorf("the server has %q", m.keys)
	}
}
