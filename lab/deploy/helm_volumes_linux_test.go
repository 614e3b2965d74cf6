package deploy

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
)

// testVolumes follows a release whose volumes are too small.
func (a *apiServer) testVolumes(t *testing.T) {
	n, former := a.newNamespace(t, "volumes"), lastChart(t)
	const values = `{setup: durable, servers: {maxmemory: 4gb}}`
	n.helm(t, values, "install", release, former, "--set", "servers.volume.size=2Gi,servers.volume.initialSize=2Gi")
	n.helm(t, values, "upgrade", release, former, "--set", "servers.volume.size=2Gi") // only the cluster knows the first size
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
		t.Errorf("with the first size and enlarged claims, the notes advise %s", again)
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
