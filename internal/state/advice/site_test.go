package advice

import (
	"strings"
	"testing"
)

func siteOf(release, namespace, pod, file string) (Site, error) {
	variables := map[string]string{ReleaseVariable: release, "POD_NAMESPACE": namespace, "POD_NAME": pod}
	return SiteOf(func(name string) string { return variables[name] }, file)
}

func TestCommandsLeadToTheRightPodAndFile(t *testing.T) {
	const anyMember = "statefulset/shop-ringmain -- /ringmain adopt main --config /etc/ringmain/member.yaml`"
	for _, c := range []struct{ release, pod, file, own, member string }{
		{"my-ringmain", "my-ringmain-1", "config.yaml", "my-ringmain-1 -- /ringmain plan --config /etc/ringmain/member.yaml`",
			"my-ringmain-1 -- /ringmain adopt main --config /etc/ringmain/member.yaml`"},
		{"shop", "shop-ringmain-followers-a-x", "", "shop-ringmain-followers-a-x -- /ringmain plan --config /etc/ringmain/follower.yaml`", anyMember},
		{"shop", "web-0", socketFile, "web-0 -c ringmain -- /ringmain plan --config /etc/ringmain/sidecar-socket.yaml`", anyMember},
		{"shop", "web-0", "/tmp/a b", "web-0 -c ringmain -- /ringmain plan --config /etc/ringmain/sidecar.yaml`", anyMember},
	} {
		const exec = "`kubectl -n prod exec "
		s, err := siteOf(c.release, "prod", c.pod, c.file)
		if own, member := s.Command("plan"), s.MemberCommand("adopt main"); err != nil || own != exec+c.own || member != exec+c.member {
			t.Errorf("%s: %s, %s, %v", c.pod, own, member, err)
		}
	}
}

func TestInvalidVariablesNeverReachACommand(t *testing.T) {
	for _, bad := range []string{"a b", "a;b", "$(a)", "`a`", "-a", "A", "a\n", "\xff", strings.Repeat("a", 254)} {
		for _, v := range [][3]string{{bad, "n", "p"}, {"r", bad, "p"}, {"r", "n", bad}, {"r", "", "p"}, {"r", "n", ""}} {
			if s, err := siteOf(v[0], v[1], v[2], ""); err == nil || s != (Site{InPod: true}) {
				t.Errorf("%q: %+v, %v", v, s, err)
			}
		}
	}
	if s, err := siteOf("", "n", "p", memberFile); s != (Site{}) || err != nil {
		t.Errorf("without a release: %+v, %v", s, err)
	}
}

func TestOnlyTheChartsServersHavePods(t *testing.T) {
	s, _ := siteOf("ringmain", "prod", "ringmain-0", "")
	for address, want := range map[string]string{
		"ringmain-redis-a-0.ringmain-redis.prod.svc:6379": "ringmain-redis-a-0",
		"ringmain-redis-0.ringmain-redis.test.svc:6379":   "",
		"ringmain-redis-;.ringmain-redis.prod.svc:6379":   "",
		"web-0.ringmain-redis.prod.svc:6379":              "",
		"a.example:6379":                                  "",
	} {
		if got := s.ServerPod(address); got != want {
			t.Errorf("%s: %q", address, got)
		}
	}
}
