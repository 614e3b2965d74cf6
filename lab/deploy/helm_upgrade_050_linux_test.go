package deploy

import (
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
)

// testUpgradeFrom050 checks that the values of 0.5.0 disturb no cache and no password, and that its program accepts the new files. It
// reads them during an upgrade, in sidecars, and for good if the values name its image.
func (a *apiServer) testUpgradeFrom050(t *testing.T) {
	former := chartOf(t, release050)
	earlier, err := filepath.Abs(filepath.Join(root, "tmp", "releases", release050))
	if err != nil {
		t.Fatal(err)
	}
	must(t, filepath.Join(root, "scripts", "build-release.sh"), release050, earlier)
	all := map[string]string{"larger": `{servers: {maxmemory: 300mb}}`}
	for _, name := range []string{"followers", "existing", "durable-zones", "durable-openshift"} {
		all[name] = variants[name]
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		n := a.newNamespace(t, "of-050-"+name)
		n.do(t, http.MethodPost, n.core+"secrets", object{"metadata": object{"name": "own"}, "stringData": object{"redis-password": "two", "token": "three"}}, nil)
		n.helm(t, all[name], "install", release, former)
		held := n.holdings(t, release)
		for _, step := range [][2]string{{"", "--reuse-values"}, {all[name], "--reset-values"}} {
			n.helm(t, step[0], "upgrade", release, chart, step[1])
			if got := n.holdings(t, release); !reflect.DeepEqual(got, held) {
				t.Errorf("%s: %s changes\n%+v\nto\n%+v", name, step[1], held, got)
			}
		}
		// A cache gets the new Pods. A member that has not restarted yet lacks the mounts for TLS and backups.
		pod, values := n.templates(t)[0], "servers.args={--activerehashing,no},tls.existingSecret=tls,tls.optional=true"
		n.helm(t, "", "upgrade", release, chart, "--reuse-values", "--set", values, "--set", fmt.Sprint("backup.enabled=", strings.HasPrefix(name, "durable")))
		w, file := n.workload(t, &pod, &pod.Spec.Containers[0]), filepath.Join(t.TempDir(), "member.yaml")
		write(t, file, w.outside(t))
		if _, err := command(t, nil, earlier, "check", "--config", file); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// testVolumes follows a release of 0.5.0 whose volumes are too small.
func (a *apiServer) testVolumes(t *testing.T) {
	n := a.newNamespace(t, "volumes")
	const values = `{setup: durable, servers: {maxmemory: 4gb}}`
	n.helm(t, values, "install", release, chartOf(t, release050))
	advice := regexp.MustCompile(`--reuse-values --set servers.volume.size=\S+`)
	// upgrade returns the advice in the notes. wantSize is what the scaler should enlarge the claims to.
	upgrade := func(wantSize, values string, args ...string) string {
		t.Helper()
		notes := n.helm(t, values, append([]string{"upgrade", release, chart}, args...)...)
		var scaler appsv1.Deployment
		n.do(t, http.MethodGet, n.apps+"deployments/"+release+"-scaler", nil, &scaler)
		got := ""
		for _, e := range scaler.Spec.Template.Spec.Containers[0].Env {
			if e.Name == "RINGMAIN_VOLUME_SIZE" {
				got = e.Value
			}
		}
		if got != wantSize {
			t.Errorf("after %q, the scaler enlarges the claims to %q, want %q", args, got, wantSize)
		}
		return advice.FindString(notes)
	}
	refuses := func(set, want string) {
		t.Helper()
		if _, err := helm(t, "", n.in("upgrade", release, chart, "--reuse-values", "--set", set)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", set, err, want)
		}
	}
	reused := upgrade("2Gi", "", "--reuse-values")
	refuses("servers.maxmemory=5gb", "set servers.volume.size to 20Gi")
	refuses("servers.volume.size=1Gi", "cannot shrink")
	if reset := upgrade("2Gi", values, "--reset-values"); reused == "" || reset != reused {
		t.Fatalf("the notes advise %q and %q", reused, reset)
	}
	if again := upgrade("16Gi", "", strings.Fields(reused)...); again != "" {
		t.Errorf("the notes still advise %s", again)
	}
	n.do(t, http.MethodPost, n.core+"persistentvolumeclaims", object{ // as the scaler leaves it
		"metadata": object{"name": "data-" + release + "-redis-a-0"},
		"spec":     object{"accessModes": []string{"ReadWriteOnce"}, "resources": object{"requests": object{"storage": "16Gi"}}},
	}, nil)
	if again := upgrade("16Gi", "", "--reuse-values", "--set", "servers.volume.size=2Gi"); again != "" {
		t.Errorf("with the values of 0.5.0 and enlarged claims, the notes advise %s", again)
	}
	upgrade("16Gi", values, "--reset-values")
	upgrade("24Gi", "", "--reuse-values", "--set", "servers.maxmemory=6gb")
	for pod, memory := range map[string]string{"a-0": "6gb", "b-0": "4gb"} { // a drain has replaced one before the claims have grown
		server := n.pod(t, release+"-redis-a").Spec
		server.InitContainers, server.Containers = nil, server.Containers[:1]
		server.Containers[0].Args, server.Containers[0].VolumeMounts = []string{"--maxmemory", memory}, nil
		n.do(t, http.MethodPost, n.core+"pods", object{"metadata": object{"name": release + "-redis-" + pod}, "spec": server}, nil)
	}
	upgrade("24Gi", "", "--reuse-values")
	n.do(t, http.MethodDelete, n.core+"pods", nil, nil)
	upgrade("16Gi", "", "--reuse-values", "--set", "servers.maxmemory=1gb") // the claims have not grown
	n.helm(t, "", "rollback", release, "1")

	n.helm(t, "", "uninstall", release)
	upgrade("32Gi", `{setup: durable, servers: {maxmemory: 8gb}}`, "--install") // on the claim that has stayed
}
