package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/difftest"
	"ringmain/internal/testkit/tier"
	"ringmain/proxy/tenant"
)

// newTenantSceneTest returns a sceneTest whose clients of Ringmain log in as a user with a key_prefix.
func newTenantSceneTest(t *testing.T, options ...option) *sceneTest {
	st := newSceneTest(t, 3, append(options, tenants, loops(2))...)
	st.login = tenantLogin
	return st
}

func TestScenesOfATenantReplyAsRedisDoes(t *testing.T) {
	st := newTenantSceneTest(t)
	played := 0
	for _, scenes := range []map[string]string{transactionScenes, blockingScenes, trackingScenes} {
		for name, scene := range scenes {
			if refused := refusedIn(t, scene); refused != "" {
				t.Logf("%s: tenants have no %s", name, refused)
				continue
			}
			played++
			st.play(t, name, scene)
		}
	}
	if played < 40 {
		t.Errorf("only %d scenes were played", played)
	}
}

// refusedIn returns a command in a scene that is refused for tenants; "" if there is none.
func refusedIn(t *testing.T, scene string) string {
	for line := range strings.Lines(scene) {
		_, what, _ := strings.Cut(strings.TrimSpace(line), " ")
		words, err := difftest.Words(what, nil)
		if err != nil {
			t.Fatal(err)
		}
		if c := lookup(words); c != nil && !tenant.Serves(c) {
			return c.Name
		}
	}
	return ""
}

func TestRandomCommandsOfATenantReplyAsRedisDoes(t *testing.T) {
	tier.Long(t)
	plays := 6
	if torture() {
		plays = 200
	}
	st := newTenantSceneTest(t)
	for n := range uint64(plays) {
		seed := 1000 + tier.FirstSeed(t) + n
		if !t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { runRandomScene(t, st, seed, 120) }) {
			break
		}
	}
}

// publishOthers lets other users publish on channels with names similar to the tenant's. The tenant must not get
// these messages.
func (a *testbed) publishOthers(t *testing.T, args []string) {
	t.Helper()
	if len(args) < 2 || !strings.HasSuffix(strings.ToLower(args[0]), "publish") {
		return
	}
	for _, prefix := range othersPrefixes {
		if _, err := a.nodes[0].Do(args[0], prefix+args[1], "not the tenant's"); err != nil {
			t.Error(err)
		}
	}
}

func TestRandomSubscriptionsOfATenantGetWhatRedisSends(t *testing.T) {
	tier.Long(t)
	newTenantTestbed(t, loops(2)).compareSubscriptions(t, 3)
}
