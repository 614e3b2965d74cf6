package scripts

import (
	"testing"

	"ringmain/internal/backend"
)

func TestGuardedFormGoesByTextUntilItsLoadIsSentAndAfterThatIsRefused(t *testing.T) {
	for byDigest, byText := range map[string]string{"evalsha": "eval", "evalsha_ro": "eval_ro"} {
		guarded, conn := &Script{Body: "return 1"}, &backend.Conn{}
		expect := func(name, argument string) {
			t.Helper()
			plan := Plan{Name: byDigest, Argument: "digest", Called: guarded}
			if plan.CallByTextUnlessLoaded(conn); plan.Name != name || plan.Argument != argument {
				t.Errorf("the call is %s %q, want %s %q", plan.Name, plan.Argument, name, argument)
			}
		}
		expect(byText, guarded.Body)
		guarded.Loading(conn)
		expect(byDigest, "digest")
		(&scriptLoad{script: guarded, conn: conn}).Reply(0, []byte("-OOM command not allowed when used memory > 'maxmemory'.\r\n"), true)
		expect(byText, guarded.Body)
	}
}
