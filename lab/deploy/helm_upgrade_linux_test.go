package deploy

import (
	"net/http"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

// chartRelease is the commit of 0.8.0, from whose chart the tests upgrade.
const chartRelease = "f58220e2"

// lastChart returns a folder with the chart of chartRelease, from the history of this clone.
func lastChart(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if _, err := command(t, nil, "git", "-C", root, "archive", "--output", dir+"/deploy.tar", chartRelease, "deploy"); err != nil {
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

// proxyFiles returns the data of all ConfigMaps, by their names.
func (n *namespace) proxyFiles(t *testing.T) map[string]map[string]string {
	t.Helper()
	var list corev1.ConfigMapList
	n.do(t, http.MethodGet, n.core+"configmaps", nil, &list)
	files := map[string]map[string]string{}
	for _, m := range list.Items {
		files[m.Name] = m.Data
	}
	return files
}

// sinceLastRelease adds the two acceptances that an upgrade from the last release's chart brings to its Pods and files.
func sinceLastRelease(pods []corev1.PodTemplateSpec, files map[string]map[string]string) {
	for _, pod := range pods {
		if c := &pod.Spec.Containers[0]; slices.Contains(c.Args, memberFile) {
			at := slices.IndexFunc(c.Env, func(e corev1.EnvVar) bool { return e.Name == "RINGMAIN_HELM_RELEASE" })
			c.Env = slices.Insert(c.Env, at, corev1.EnvVar{Name: "RINGMAIN_ACCEPT", Value: "plain_raft"})
		}
	}
	const onLoopback = "  - address: 127.0.0.1:6380\n"
	for _, data := range files {
		for name, text := range data {
			data[name] = strings.Replace(text, onLoopback, onLoopback+"    # A Pod's loopback interface is private.\n    allow_open: true\n", 1)
		}
	}
}

// testUpgrade checks that an upgrade from the last release's chart disturbs neither servers nor running proxies.
func (a *apiServer) testUpgrade(t *testing.T) {
	former := lastChart(t)
	for _, name := range []string{"per-node", "existing", "valkey", "quorum", "durable-zones", "durable-openshift", "quorum-durable"} {
		t.Run("changes no password, Pod or file/"+name, func(t *testing.T) {
			n, secret, values := a.newNamespace(t, "former-"+name), release, variants[name]
			own := object{"metadata": object{"name": "own"}, "stringData": object{"password": "one", "redis-password": "two", "token": "three"}}
			n.do(t, http.MethodPost, n.core+"secrets", own, nil)
			if name == "per-node" {
				secret = "own"
			}
			n.helm(t, values, "install", release, former)
			if name == "valkey" { // as the scaler does
				scale := object{"metadata": object{"name": release + "-redis"}, "spec": object{"replicas": 3}}
				n.do(t, http.MethodPut, n.apps+"statefulsets/"+release+"-redis/scale", scale, nil)
			}
			held, pods, files := n.holdings(t, secret), n.templates(t), n.proxyFiles(t)
			sinceLastRelease(pods, files)
			for _, flag := range []string{"--reuse-values", "--reset-then-reuse-values"} {
				n.helm(t, "", "upgrade", release, chart, flag)
				if got := n.holdings(t, secret); !reflect.DeepEqual(got, held) {
					t.Errorf("%s changes\n%+v\nto\n%+v", flag, held, got)
				}
				if got := n.templates(t); !reflect.DeepEqual(got, pods) {
					t.Errorf("%s changes the Pods\n%+v\nto\n%+v", flag, pods, got)
				}
				if got := n.proxyFiles(t); !reflect.DeepEqual(got, files) {
					t.Errorf("%s changes the files\n%v\nto\n%v", flag, files, got)
				}
			}
		})
	}

	t.Run("keeps the keys while the members are replaced", func(t *testing.T) {
		n := a.newNamespace(t, "running")
		n.helm(t, patient+"\nmembers: {extraEnv: [{name: RINGMAIN_ACCEPT, value: plain_raft}]}", "install", release, former) // it runs this program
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

// testMissingValues upgrades a release that has kept the defaults of a chart without a quorum, through --reuse-values.
func (a *apiServer) testMissingValues(t *testing.T) {
	n, former := a.newNamespace(t, "missing-values"), lastChart(t)
	var defaults object
	if err := yaml.Unmarshal([]byte(read(t, former, "values.yaml")), &defaults); err != nil {
		t.Fatal(err)
	}
	delete(defaults, "quorum")
	text, err := yaml.Marshal(defaults)
	if err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(former, "values.yaml"), string(text))
	n.helm(t, `{servers: {maxmemory: 300mb}}`, "install", release, former)
	for _, set := range []string{"quorum.enabled=false", "quorum.enabled=true"} {
		n.helm(t, "", "upgrade", release, former, "--reuse-values", "--set", set)
		_, err := helm(t, "", n.in("upgrade", release, chart, "--reuse-values")...)
		if err == nil || !strings.Contains(err.Error(), "upgrade with --reset-then-reuse-values") {
			t.Errorf("with %s: got %v", set, err)
		}
	}
	pods, files := n.templates(t), n.proxyFiles(t)
	sinceLastRelease(pods, files)
	for _, flag := range []string{"--reset-then-reuse-values", "--reuse-values"} {
		n.helm(t, "", "upgrade", release, chart, flag)
		if !reflect.DeepEqual(n.templates(t), pods) || !reflect.DeepEqual(n.proxyFiles(t), files) {
			t.Errorf("%s changes Pods or files", flag)
		}
	}
}

// testNewMounts checks that a member whose Pod lacks the mounts for TLS and backups keeps a file with which it can start.
func (a *apiServer) testNewMounts(t *testing.T) {
	n := a.newNamespace(t, "new-mounts")
	n.helm(t, variants["durable"], "install", release, chart)
	pod := n.templates(t)[0]
	before := n.workload(t, &pod, &pod.Spec.Containers[0]).files
	n.helm(t, "", "upgrade", release, chart, "--reuse-values", "--set", "tls.existingSecret=tls,tls.optional=true,backup.enabled=true")
	if got := n.workload(t, &pod, &pod.Spec.Containers[0]).files[memberFile]; got == "" || got != before[memberFile] {
		t.Errorf("its file changes from\n%s\nto\n%s", before[memberFile], got)
	}
}

// testDurableMemory checks that the servers keep their volumes and passwords, that only the scaler replaces their Pods, and that
// they get their memory by default, or by the command in the notes.
func (a *apiServer) testDurableMemory(t *testing.T) {
	n := a.newNamespace(t, "durable-memory")
	n.helm(t, variants["durable"], "install", release, chart, "--set", "servers.resources.limits.memory=384Mi")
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
