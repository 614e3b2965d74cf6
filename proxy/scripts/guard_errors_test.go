package scripts

import (
	"testing"

	lua "github.com/yuin/gopher-lua"

	"ringmain/internal/consensus/misfit"
)

func TestErrorsOfGuardsHaveTheirCauses(t *testing.T) {
	tagged, keyless := guardRule{HashTag: "{}", Several: true}, guardRule{Keyless: true}
	for _, c := range []struct {
		rule guardRule
		call string
		is   guardError
		want misfit.Cause
	}{
		{tagged, "'get','b'", nonLocalKey, misfit.UndeclaredKey},
		{tagged, "'sort','{a}','by','*'", sortDenied, misfit.UndeclaredKey},
		{tagged, "'keys','*'", missesKeys, misfit.Search},
		{keyless, "'get','b'", passTheKeys, misfit.NoKeys},
		{keyless, "'dbsize'", reachesOneServer, misfit.Search},
		{guardRule{Barred: 1, OnlyFlushes: true}, quote(flushSet(1).names()[0]), barredFlush, misfit.None},
	} {
		c.rule.Refuse = true
		script := (&Known{Shared: &Shared{}}).Guarded(unstored([]byte("return redis.pcall("+c.call+").err")), c.rule)
		l := lua.NewState()
		t.Cleanup(l.Close)
		if err := l.DoString("KEYS, redis = {'{a}'}, {pcall = function() return {} end} " + script.Body); err != nil {
			t.Fatalf("%s: %v", c.call, err)
		}
		if reply := []byte(l.Get(-1).String()); !c.is.isIn(reply) || causeOf(reply) != c.want {
			t.Errorf("%s: %q has the cause %d, want %d", c.call, reply, causeOf(reply), c.want)
		}
	}
}
