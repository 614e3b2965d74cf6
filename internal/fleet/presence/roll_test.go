package presence

import (
	"testing"
	"time"

	"ringmain/internal/config"
)

func TestVariantsReachTheOthersAndLeaveAProxyTheSame(t *testing.T) {
	f, a, b, c := (&testFleet{T: t, now: time.Hour, agree: true}).startThree()
	key := VariantKey("main", config.VariantTLS)
	withVariant := Listeners{Masters: map[string]string{"main": "10.0.0.2:6380"}, Sentinels: []string{"10.0.0.2:26379"}, Agree: true,
		Variants: map[string]string{key: ":7380", VariantKey("main", config.VariantReplica): "127.0.0.1:6381"}, Secure: []int{0}}
	stint := b.agreement.stint
	b.frozen = true // an upgrade in place
	next := f.start("b2", "10.0.0.2", true)
	next.SetListeners(withVariant)
	f.run(20 * time.Second)
	a.expects(true, "b2 c")
	c.expects(true, "a b2")
	if got := a.Standing().Peers[0]; len(got.Variants) != 1 || got.Variants[key] != "10.0.0.2:7380" || len(got.Secure) != 1 || len(got.Masters) != 1 {
		t.Errorf("the peer is %+v", got)
	}
	if next.agreement.stint != stint {
		t.Errorf("the stint %q has become %q, which moves clients", stint, next.agreement.stint)
	}
}
