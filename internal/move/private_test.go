package move

import "testing"

func TestPublicNotesNameNoKey(t *testing.T) {
	refusal := reply("-ERR unknown command 'HPEXPIREAT', with args beginning with: 'secret' \r\n").refusal()
	for _, key := range []string{"secret", `a" secret`, `secret\`, "\xff\nsecret", `the key "secret"`} {
		s := &Status{Note: "no room for " + named(key) + ` on "a": ` + refusal}
		if got := s.Public().Note; got != `no room for a key (see the log) on "a": ERR unknown command 'HPEXPIREAT'` || got == s.Note {
			t.Errorf("%q: %s", key, got)
		}
	}
}
