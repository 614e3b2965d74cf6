package scripts

import (
	"strings"
	"testing"

	locks "ringmain/internal/consensus/lock/scripts"
	"ringmain/internal/testkit/lockscripts"
	"ringmain/internal/testkit/tier"
)

func TestLockScriptsRunUnlessTheyReachBeyondTheirKeys(t *testing.T) {
	tier.All(t, "needs the lock libraries")
	known, refused := &Known{Shared: &Shared{}}, 0
	for _, o := range lockscripts.Installed(t) {
		entry, _ := locks.BySHA(o.Digest)
		selects := strings.Contains(strings.ToLower(o.Text), "select")
		isLock := known.IsLock([]byte(o.Text))
		if isLock && selects || !isLock && !selects && entry.Class != locks.Unsupported {
			t.Errorf("%s of %s: IsLock is %t", o.Digest, o.Library, isLock)
		}
		if !isLock {
			refused++
		}
		if known.IsLock([]byte("redis.call('del', ARGV[9]) " + o.Text)) {
			t.Errorf("a changed script of %s passes", o.Library)
		}
	}
	if refused == 0 {
		t.Error("no script is refused, not even one that selects a database")
	}
}

func TestDigestsOfSupportedLockScriptsRunUnlessTheySelectADatabase(t *testing.T) {
	known := &Known{Shared: &Shared{}}
	for _, d := range lockscripts.Doubles() {
		if isLock, _ := known.IsLockByDigest([]byte(d.Digest)); isLock == strings.HasSuffix(d.Name, "/sesamecare") {
			t.Errorf("%s: isLock is %t", d.Name, isLock)
		}
		if known.IsLock([]byte(d.Text)) {
			t.Errorf("the double of %s passes", d.Name)
		}
	}
}

func TestRecognisedTextMustKeepToItsKeys(t *testing.T) {
	const (
		redissonLock = "149c5a8bf18676fd99e9e6e24923bd64d9b62f94" // its release publishes
		rueidisForce = "4384ed08baff4dd7071b6c78c516a2fded4ee3e7"
		own          = "return redis.call('incr', KEYS[1])"
	)
	for _, c := range []struct {
		digest, text string
		want         bool
	}{
		{rueidisForce, own, true},
		{redissonLock, own, false},
		{rueidisForce, "redis.call('publish', 'news', 1) " + own, false},
		{rueidisForce, "redis.call('select', 1) " + own, false},
		{rueidisForce, "return redis.call('incr', ARGV[1])", false},
	} {
		entry, _ := locks.BySHA(c.digest)
		if got := (&Script{Body: c.text}).keepsToKeys(entry); got != c.want {
			t.Errorf("as a script of %v, %q passes: %t", entry.Libraries, c.text, got)
		}
	}
}
