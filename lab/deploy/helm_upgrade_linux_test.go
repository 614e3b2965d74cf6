package deploy

import (
	"net/http"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	"ringmain/internal/config"
)

// The commits of earlier releases.
const release030, release040, release050 = "865fac41", "a2e056a9", "0c6de66c"

// chartOf returns the folder of a release's chart, from the history of this clone.
func chartOf(t *testing.T, commit string) string {
	t.Helper()
	dir := t.TempDir()
	if _, err := command(t, nil, "git", "-C", root, "archive", "--output", dir+"/deploy.tar", commit, "deploy"); err != nil {
		t.Fatalf("in a shallow clone, run git fetch --unshallow: %v", err)
	}
	must(t, "tar", "--extract", "--file", dir+"/deploy.tar", "--directory", dir)
	return filepath.Join(dir, "deploy", chart)
}

// holdings is what an upgrade must keep, so that no server restarts and no password or plan is lost.
type holdings struct {
	Passwords map[string][]byte
	// Sets has the UID of each StatefulSet, by name.
	Sets    map[string]string
	Servers appsv1.StatefulSetSpec
}

func (n *namespace) holdings(t *testing.T, secret string) holdings {
	t.Helper()
	h := holdings{Passwords: n.secret(t, secret), Sets: map[string]string{}}
	var list appsv1.StatefulSetList
	n.do(t, http.MethodGet, n.apps+"statefulsets", nil, &list)
	for _, set := range list.Items {
		if h.Sets[set.Name] = string(set.UID); set.Name == release+"-redis" {
			h.Servers = set.Spec
		}
	}
	return h
}

// configurations returns what each kind of proxy reads from its file, in a Pod that has not restarted since the chart of 0.3.0.
func (n *namespace) configurations(t *testing.T, dir string) map[string]*config.Config {
	t.Helper()
	t.Setenv("POD_NAME", release+"-0")
	all := map[string]*config.Config{}
	for name, text := range n.configMap(t, release) {
		cfg, err := config.Parse(name, []byte(strings.ReplaceAll(text, "/run/secrets/ringmain", dir)))
		if err != nil {
			t.Fatal(err)
		}
		all[name] = cfg
	}
	return all
}

// testUpgradeFrom030 checks that an upgrade from the chart of 0.3.0 disturbs neither servers nor running proxies.
func (a *apiServer) testUpgradeFrom030(t *testing.T) {
	former := chartOf(t, release030)
	secrets := t.TempDir()
	for _, name := range []string{"password", "redis-password", "token"} {
		write(t, filepath.Join(secrets, name), name)
	}

	for name, values := range map[string]string{
		"per-node": variants["per-node"], "existing": variants["existing"],
		"valkey": `{servers: {image: "docker.io/valkey/valkey:8.1-alpine", count: 4, args: [--hz, "20"]}, followers: {replicas: 1}}`,
	} {
		t.Run("changes no password, server or configuration/"+name, func(t *testing.T) {
			n, secret := a.newNamespace(t, "former-"+name), release
			own := object{"metadata": object{"name": "own"}, "stringData": object{"password": "one", "redis-password": "two", "token": "three"}}
			n.do(t, http.MethodPost, n.core+"secrets", own, nil)
			if strings.Contains(values, "existingSecret") {
				secret = "own"
			}
			n.helm(t, values, "install", release, former)
			if name != "existing" { // as the scaler does
				scale := object{"metadata": object{"name": release + "-redis"}, "spec": object{"replicas": 3}}
				n.do(t, http.MethodPut, n.apps+"statefulsets/"+release+"-redis/scale", scale, nil)
			}
			held, configured := n.holdings(t, secret), n.configurations(t, secrets)
			// With --reuse-values, the templates get the defaults of the former chart, and so none of the new values.
			for _, step := range [][2]string{{"", "--reuse-values"}, {values, "--reset-values"}} {
				n.helm(t, step[0], "upgrade", release, chart, step[1])
				if got := n.holdings(t, secret); !reflect.DeepEqual(got, held) {
					t.Errorf("%s changes\n%+v\nto\n%+v", step[1], held, got)
				}
				next := n.configurations(t, secrets)
				for file, cfg := range configured {
					if changes := cfg.Changes(next[file]); len(changes) > 0 {
						t.Errorf("%s changes %s for running proxies: %v", step[1], file, changes)
					}
				}
			}
		})
	}

	t.Run("keeps the keys while the members are replaced", func(t *testing.T) {
		n := a.newNamespace(t, "running")
		n.helm(t, patient, "install", release, former)
		in := startRelease(t, n, "127.0.0.1", serverImage(t, "redis-server"))
		password, held := in.password(t), n.holdings(t, release)
		in.allUp(t)
		in.keys(t, 0, "127.0.0.1", password, true)

		n.helm(t, patient, "upgrade", release, chart)
		if !reflect.DeepEqual(n.holdings(t, release), held) {
			t.Fatal("the servers would restart")
		}
		for i, m := range in.members {
			publish(t, filepath.Join(m.tree, memberFile), in.workload(t, i).files[memberFile])
			until(t, "a running member accepts the new file", func() error {
				_, err := m.exec(t, "reload", "--config", memberFile)
				return err
			})
		}
		for i := 2; i >= 0; i-- {
			m := in.members[i]
			ends(t, m.contained, m.w)
			m.w = in.workload(t, i)
			for name, text := range m.w.files {
				publish(t, filepath.Join(m.tree, name), text)
			}
			m.start(t)
			in.keys(t, i, "::1", password, false)
		}
	})
}

// testDurableUpgradeFrom040 checks that the servers keep their volumes and passwords, that only the scaler replaces their Pods, and that
// they get their memory by default, or by the command in the notes.
func (a *apiServer) testDurableUpgradeFrom040(t *testing.T) {
	n := a.newNamespace(t, "former-durable")
	n.helm(t, variants["durable"], "install", release, chartOf(t, release040))
	held := n.holdings(t, release)
	upgrade := func(wantMemory, values string, args ...string) (notes string) {
		t.Helper()
		notes = n.helm(t, values, append([]string{"upgrade", release, chart}, args...)...)
		if got := n.holdings(t, release); !reflect.DeepEqual(got, held) {
			t.Errorf("%q changes\n%+v\nto\n%+v", args, held, got)
		}
		for _, name := range []string{"-redis-a", "-redis-b"} {
			var set appsv1.StatefulSet
			n.do(t, http.MethodGet, n.apps+"statefulsets/"+release+name, nil, &set)
			limit := set.Spec.Template.Spec.Containers[0].Resources.Limits.Memory().String()
			if strategy := set.Spec.UpdateStrategy.Type; limit != wantMemory || strategy != appsv1.OnDeleteStatefulSetStrategyType {
				t.Errorf("after %q, %s has %s and %s", args, set.Name, limit, strategy)
			}
		}
		return notes
	}
	advice := regexp.MustCompile(`--reuse-values --set \S+`)
	flags := advice.FindString(upgrade("384Mi", "", "--reuse-values"))
	if flags == "" {
		t.Fatal("the notes do not say that the servers lack memory")
	}
	if notes := upgrade("960Mi", "", strings.Fields(flags)...); advice.MatchString(notes) {
		t.Errorf("the notes still warn:\n%s", notes)
	}
	upgrade("960Mi", variants["durable"], "--reset-values")
}
