package deploy

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	chart = "helm/ringmain"
	// release is the name of all releases, and so of their Service, Secret and ConfigMap.
	release = "ringmain"
)

// variants are values that use all branches of the templates.
var variants = map[string]string{
	"plain":     `{}`,
	"followers": `{followers: {replicas: 2}, servers: {count: 5, args: [--maxmemory-policy, allkeys-lfu]}, pool: {moves: {rate: 2000000}}}`,
	"per-node": `{followers: {perNode: true, tolerations: [{operator: Exists}]}, auth: {existingSecret: own, tokenSecret: own}, config: {loops: 2},
  members: {storageClass: fast, nodeSelector: {disk: ssd}}, imagePullSecrets: [{name: registry}]}`,
	"existing": `{existingServers: {urls: ["rediss://a.example:6380", "rediss://b.example:6380", "rediss://c.example"], username: shop, passwordSecret: own},
  followers: {replicas: 1}, pool: {on_node_down: fail}}`,
	"no-login":   `{existingServers: {urls: ["redis://a", "redis://b", "redis://c"]}, pool: {on_node_down: reroute}}`,
	"openshift":  `{openShift: true, followers: {replicas: 1}}`,
	"valkey":     `{servers: {image: "docker.io/valkey/valkey:8.1-alpine", program: valkey-server}}`,
	"private-ca": `{existingServers: {urls: ["rediss://a.example"], caSecret: tls, certificateSecret: tls}, pool: {tls: true}}`,
	"monitoring": `{monitoring: {podMonitor: true, alerts: true, dashboard: true, labels: {release: prometheus}}}`,

	"durable": `{setup: durable, servers: {count: 1}}`,
	"durable-zones": `{setup: durable, servers: {zones: [eu-1a, eu-1b], nodeSelector: {disk: ssd}, volume: {storageClass: fast}},
  followers: {replicas: 3}, imagePullSecrets: [{name: registry}], auth: {tokenSecret: own}}`,
	"durable-backup": `{setup: durable, backup: {enabled: true}, auth: {tokenSecret: own, allowCommands: [flushall, config get]}, tls: {existingSecret: tls, authClients: true}}`,
	"durable-openshift": `{setup: durable, openShift: true, followers: {perNode: true}, pool: {reads: primary, on_node_down: fail},
  servers: {image: "docker.io/valkey/valkey:8.1-alpine", program: valkey-server, volume: {size: ""}, zones: [eu-1a, eu-1b]}}`,

	"quorum":        `{quorum: {enabled: true, counters: []}, followers: {replicas: 1}, databases: [0, 1, 2]}`,
	"quorum-backup": `{quorum: {enabled: true}, backup: {enabled: true}, auth: {tokenSecret: own}}`,
	"quorum-durable": `{setup: durable, openShift: true, backup: {enabled: true}, auth: {tokenSecret: own}, tls: {existingSecret: tls},
  quorum: {enabled: true, count: 5, tlsSecret: tls, volume: {storageClass: fast},
    counters: [{keys: "{rate}:*", mode: owner}, {keys: "*:serial", max_keys: 2000000}]}}`,
}

// helmCommand returns a command that knows no cluster, plug-in or cache of the user.
func helmCommand(t *testing.T, values string, args ...string) *exec.Cmd {
	t.Helper()
	if values != "" {
		args = append(args, "--values", "-")
	}
	cmd := exec.CommandContext(t.Context(), tool(t, "helm"), args...)
	cmd.Env, cmd.Stdin = []string{"HOME=" + filepath.Join(scratch, "helm"), "KUBECONFIG=" + os.DevNull, fewerCollections}, strings.NewReader(values)
	return cmd
}

// helm runs a command, and returns its standard output. The error has everything that it has printed.
func helm(t *testing.T, values string, args ...string) (string, error) {
	t.Helper()
	var stderr bytes.Buffer
	cmd := helmCommand(t, values, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("helm %q: %w\n%s%s", args, err, out, &stderr)
	}
	return string(out), err
}

// in adds the flags that select the namespace to the arguments of helm.
func (n *namespace) in(args ...string) []string {
	return append(args, "--kubeconfig", n.kubeconfig, "--namespace", n.name)
}

func (n *namespace) helm(t *testing.T, values string, args ...string) string {
	t.Helper()
	out, err := helm(t, values, n.in(args...)...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func (n *namespace) secret(t *testing.T, name string) map[string][]byte {
	t.Helper()
	var s corev1.Secret
	n.do(t, http.MethodGet, n.core+"secrets/"+name, nil, &s)
	return s.Data
}

func (n *namespace) configMap(t *testing.T, name string) map[string]string {
	t.Helper()
	var m corev1.ConfigMap
	n.do(t, http.MethodGet, n.core+"configmaps/"+name, nil, &m)
	return m.Data
}

// files returns the files that the kubelet puts into a volume, or nil if it is a volume for data.
func (n *namespace) files(t *testing.T, pod *corev1.PodSpec, v corev1.Volume) map[string]string {
	t.Helper()
	if v.ConfigMap != nil {
		all, chosen := n.configMap(t, v.ConfigMap.Name), map[string]string{}
		if v.ConfigMap.Items == nil {
			return all
		}
		for _, item := range v.ConfigMap.Items {
			chosen[item.Path] = all[item.Key]
		}
		return chosen
	}
	if v.Projected == nil {
		return nil
	}
	files := map[string]string{}
	for _, source := range v.Projected.Sources {
		if source.ServiceAccountToken != nil {
			var token struct{ Status struct{ Token string } }
			n.do(t, http.MethodPost, n.core+"serviceaccounts/"+pod.ServiceAccountName+"/token", object{}, &token)
			return map[string]string{"token": token.Status.Token, "namespace": n.name, "ca.crt": read(t, n.caFile)}
		}
		if source.Secret.Items == nil {
			for key, value := range n.secret(t, source.Secret.Name) {
				files[key] = string(value)
			}
		}
		for _, item := range source.Secret.Items {
			if files[item.Path] = string(n.secret(t, source.Secret.Name)[item.Key]); files[item.Path] == "" {
				t.Fatalf("Secret %s has no key %s", source.Secret.Name, item.Key)
			}
		}
	}
	return files
}

// templates returns the Pods of all workloads.
func (n *namespace) templates(t *testing.T) (all []corev1.PodTemplateSpec) {
	t.Helper()
	for _, kind := range []string{"statefulsets", "deployments", "daemonsets"} {
		var list appsv1.StatefulSetList // the other kinds have the same field for the template
		n.do(t, http.MethodGet, n.apps+kind, nil, &list)
		for _, item := range list.Items {
			pod := item.Spec.Template
			pod.Name = item.Name + "-0"
			for _, claim := range item.Spec.VolumeClaimTemplates {
				pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: claim.Name}) // an emptyDir
			}
			all = append(all, pod)
		}
	}
	return all
}

// snippet matches what the notes tell users to paste.
var snippet = regexp.MustCompile(`(?m)(^      .*\n)+`)

// pasteSidecars creates a Deployment for each snippet in the notes. Its application increments a key with the Deployment's name.
func (n *namespace) pasteSidecars(t *testing.T, notes string) {
	t.Helper()
	snippets := snippet.FindAllString(notes+"\n", -1)
	if len(snippets) != 2 {
		t.Fatalf("%d snippets in the notes:\n%s", len(snippets), notes)
	}
	for i, name := range []string{"tcp", "socket"} {
		var d appsv1.Deployment
		strict(t, "deployment.yaml", read(t, "kubernetes", "deployment.yaml"), &d)
		labels := map[string]string{"application": name}
		d.Name, d.Spec.Replicas, d.Spec.Selector.MatchLabels, d.Spec.Template.Labels = name, nil, labels, labels
		pod := &d.Spec.Template.Spec
		pod.InitContainers, pod.Volumes = nil, nil
		strict(t, "the notes", snippets[i], pod)
		application := &pod.Containers[0]
		if pod.InitContainers[0].SecurityContext.RunAsUser == nil { // on OpenShift
			application.SecurityContext.RunAsUser, application.SecurityContext.RunAsGroup = nil, nil
		}
		application.Command = []string{"redis-cli", "-h", "127.0.0.1", "-p", "6380", "-r", "-1", "-i", "0.1", "INCR", name}
		if name == "socket" {
			application.Command = slices.Replace(application.Command, 1, 5, "-s", "/run/ringmain/redis.sock")
			application.VolumeMounts = []corev1.VolumeMount{{Name: "ringmain-socket", MountPath: "/run/ringmain"}}
		}
		n.do(t, http.MethodPost, n.apps+"deployments", d, nil)
	}
}

// workload returns a proxy's container as the kubelet would run it.
func (n *namespace) workload(t *testing.T, pod *corev1.PodTemplateSpec, box *corev1.Container) workload {
	t.Helper()
	w := workload{args: box.Args, env: map[string]string{}, files: map[string]string{},
		stop: time.Duration(*pod.Spec.TerminationGracePeriodSeconds) * time.Second, memory: box.Resources.Limits.Memory().Value()}
	for _, e := range box.Env {
		w.env[e.Name] = cmp.Or(e.Value, pod.Name)
	}
	for _, m := range box.VolumeMounts {
		v := pod.Spec.Volumes[slices.IndexFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name })]
		for name, text := range n.files(t, &pod.Spec, v) {
			w.files[m.MountPath+"/"+name] = text
		}
	}
	return w
}

// checkProxy runs `ringmain check` on the files that a proxy's container has, and applies the rules of the other manifests.
func (n *namespace) checkProxy(t *testing.T, pod *corev1.PodTemplateSpec, box *corev1.Container) {
	t.Helper()
	w := n.workload(t, pod, box)
	w.checkStopAndMemory(t)
	if got := w.parse(t).Admin.Token.Reveal(); (got != "") != (strings.Contains(variants[n.name], "tokenSecret") && box.RestartPolicy == nil) { // not a sidecar
		t.Errorf("%s has the token %q", pod.Name, got)
	}
	if pod.Annotations["prometheus.io/port"] != "" {
		checkProbes(t, pod, box, w.parse(t))
		if p := box.StartupProbe; w.parse(t).Topology.Follows() && p.PeriodSeconds*p.FailureThreshold < 300 {
			t.Error("a follower may be restarted while it waits for the first plan of a new pool")
		}
	}
	if box.Image != mustDefaultImage(t) {
		t.Errorf("the image is %q, which `make image` does not build", box.Image)
	}
	file := filepath.Join(t.TempDir(), "config.yaml")
	write(t, file, w.outside(t))
	if _, err := command(t, nil, mustProgram(t), "check", "--config", file); err != nil {
		t.Errorf("%s: %v", pod.Name, err)
	}
}

// renderedSet returns the StatefulSet in a template of the chart.
func renderedSet(t *testing.T, values, template string) (set appsv1.StatefulSet) {
	t.Helper()
	out, err := helm(t, values, "template", release, chart, "--show-only", "templates/"+template)
	if err != nil {
		t.Fatal(err)
	}
	for text := range strings.SplitSeq(out, "\n---\n") {
		if strings.Contains(text, "\nkind: StatefulSet\n") {
			strict(t, template, text, &set)
			return set
		}
	}
	t.Fatalf("%s has no StatefulSet", template)
	return set
}

func TestChartGivesServersTheirOwnPullSecrets(t *testing.T) {
	const values = `{imagePullSecrets: [{name: proxies}], servers: {imagePullSecrets: [{name: servers}]}}`
	for template, want := range map[string]string{"members.yaml": "proxies", "servers.yaml": "servers"} {
		if got := renderedSet(t, values, template).Spec.Template.Spec.ImagePullSecrets; len(got) != 1 || got[0].Name != want {
			t.Errorf("%s has %v, want %s", template, got, want)
		}
	}
}

func TestChartPassesLint(t *testing.T) {
	for name, values := range variants {
		if _, err := helm(t, values, "lint", "--strict", chart); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestChartRefusesMistakes(t *testing.T) {
	for values, want := range map[string]string{
		`{server: {count: 4}}`:                             "server",
		`{servers: {replicas: 4}}`:                         "replicas",
		`{servers: {count: 2}}`:                            "count",
		`{servers: {count: four}}`:                         "count",
		`{servers: {maxmemory: 256Mi}}`:                    "maxmemory",
		`{followers: {replicas: 2, perNode: true}}`:        "replicas",
		`{pool: {nodes: ["a:1"]}}`:                         "nodes",
		`{pool: {moves: {rat: 1}}}`:                        "rat",
		`{config: {timeouts: {client_idle: soon}}}`:        "client_idle",
		`{config: {topology: {store: follow}}}`:            "topology",
		`{existingServers: {urls: ["redis://:secret@a"]}}`: "urls",
		`{existingServers: {passwordSecret: own}}`:         "set existingServers.urls",

		`{existingServers: {urls: ["redis://a"], username: shop}}`: "set existingServers.passwordSecret",

		`{existingServers: {urls: ["redis://a"], caSecret: own}}`: "each with rediss://",
		`{existingServers: {certificateSecret: own}}`:             "set existingServers.urls",
		`{setup: data}`:                                            "setup",
		`{setup: durable, servers: {count: 0}}`:                    "count",
		`{setup: durable, servers: {zones: [a]}}`:                  "zones",
		`{setup: durable, pool: {on_node_down: reroute}}`:          "may empty servers",
		`{setup: durable, existingServers: {urls: ["redis://a"]}}`: "for the servers of the chart",
		`{servers: {zones: [a, b]}}`:                               "set setup: durable",
		`{pool: {reads: any}}`:                                     "set setup: durable",
		`{servers: {program: valkey}}`:                             "program",

		`{image: {repository: "registry.example/ringmain:1.0"}}`:      "/image/repository",
		`{image: {repository: "registry.example:5000/ringmain:1.0"}}`: "/image/repository",
		`{image: {repository: "ringmain:1.0"}}`:                       "/image/repository",
		`{image: {repository: "ringmain@sha256:00"}}`:                 "/image/repository",
		`{servers: {resources: {limits: {memory: 268M}}}}`:            "raise servers.resources.limits.memory",
		`{servers: {resources: {limits: {memory: 0.25Gi}}}}`:          "raise servers.resources.limits.memory",
		`{servers: {resources: {limits: {memory: 268435456}}}}`:       "raise servers.resources.limits.memory",
		`{servers: {args: [--maxmemory, 1gb]}}`:                       "set servers.maxmemory",
		`{pool: {on_node_down: fail}}`:                                "set existingServers.urls",
		`{pool: {on_node_down: wait}}`:                                "set existingServers.urls",

		`{servers: {maxmemory: 384mb, resources: {limits: {memory: 384Mi}}}}`: "raise servers.resources.limits.memory",
		`{setup: durable, servers: {maxmemory: 4gb, volume: {size: 2Gi}}}`:    "set servers.volume.size to 16Gi",
		`{setup: durable, servers: {volume: {size: 2Gi, initialSize: 4Gi}}}`:  "cannot shrink",

		`{quorum: {enabled: true, count: 4}}`:                    "count",
		`{quorum: {enabled: true, locks: [], counters: []}}`:     "the quorum has no keys",
		`{quorum: {enabled: true, locks: [{max_ttl: 1m}]}}`:      "keys",
		`{quorum: {enabled: true, locks: [{keys: a, tll: 1m}]}}`: "tll",
		`{quorum: {enabled: true, maxmemory: 1gb}}`:              "raise quorum.resources.limits.memory",
		`{databases: [1]}`:     "databases",
		`{databases: [0, 14]}`: "set pool.refuge_database to 16",

		`{quorum: {enabled: true, locks: [{keys: a, max_ttl: 24h}]}}`: "quorum.locks[0].max_ttl is 24h: set it to 10ms to 1h",
		`{pool: {timeouts: {request: 1m}}}`:                           "pool.timeouts.slow is 30s: set it to timeouts.request (1m) to 24h",

		`{auth: {allowCommands: [keys, flushal]}}`:           `"flushal" is no command`,
		`{backup: {enabled: true}}`:                          "a cache has no backups",
		`{setup: durable, backup: {enabled: true, keep: 0}}`: "keep",
		`{tls: {optional: true}}`:                            "set tls.existingSecret",
		`{service: {type: Headless}}`:                        "type",
		`{service: {nodePort: 30000}}`:                       "set service.type to NodePort or LoadBalancer",
		`{podLabels: {app.kubernetes.io/name: redis}}`:       "by which the chart finds its Pods",
		`{commonLabels: {app.kubernetes.io/component: x}}`:   "by which the chart finds its Pods",
		`{members: {podAnnotations: {port: 1}}}`:             "podAnnotations",
		`{servers: {extraContainers: [{image: exporter}]}}`:  "name",
	} {
		if _, err := helm(t, values, "template", release, chart); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", values, err, want)
		}
	}
}

func TestChartAcceptsValuesThatResembleMistakes(t *testing.T) {
	for _, values := range []string{
		`{image: {repository: "registry.example:5000/team/ringmain"}, servers: {maxmemory: 383mb}}`,
		`{pool: {reads: primary}}`,
		`{pool: {reads: any}, existingServers: {urls: ["redis://a"]}}`,
		`{image: {repository: ringmain}, servers: {maxmemory: 1gb, resources: {limits: {memory: 1.5Gi}}}}`,
		`{servers: {resources: {limits: {memory: 268435457}}}}`,
		`{servers: {maxmemory: 1gb, resources: {limits: null}}}`,
		`{servers: {maxmemory: 1gb, resources: null}}`,
	} {
		if _, err := helm(t, values, "template", release, chart); err != nil {
			t.Errorf("%s: %v", values, err)
		}
	}
}

// testVariants installs each of the variants, and checks its objects and its upgrades.
func (a *apiServer) testVariants(t *testing.T) {
	a.define(t, "PodMonitor", "podmonitors")
	a.define(t, "PrometheusRule", "prometheusrules")
	installed := map[string]*namespace{}
	for _, name := range slices.Sorted(maps.Keys(variants)) {
		n := a.newNamespace(t, name)
		installed[name] = n
		t.Run("all Pods and configurations are valid/"+name, func(t *testing.T) {
			own := object{"metadata": object{"name": "own"}, "stringData": object{"password": "one", "redis-password": "two", "token": "three"}}
			n.do(t, http.MethodPost, n.core+"secrets", own, nil)
			n.privateCA(t)
			n.pasteSidecars(t, n.helm(t, variants[name], "install", release, chart))
			n.helm(t, variants[name], "upgrade", release, chart)
			proxies := 0
			for _, pod := range n.templates(t) {
				if strings.Contains(variants[name], "openShift") {
					admitAsOpenShift(t, &pod)
				}
				n.do(t, http.MethodPost, n.core+"pods?dryRun=All", corev1.Pod{ObjectMeta: pod.ObjectMeta, Spec: pod.Spec}, nil)
				if account := pod.Spec.ServiceAccountName; account != release+"-scaler" && account != release+"-keeper" { // which need their tokens
					checkPrivileges(t, &pod.Spec)
				}
				if box := slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers)[0]; box.Name == "ringmain" {
					n.checkProxy(t, &pod, &box)
					proxies++
				}
			}
			want := 3 + strings.Count(variants[name], "followers:")
			if name == "durable-zones" { // each zone has its followers
				want++
			}
			if proxies != want {
				t.Errorf("%d kinds of proxies, want %d", proxies, want)
			}
		})
	}

	t.Run("upgrades and rollbacks keep the passwords, the servers and all Pods", func(t *testing.T) {
		n := installed["plain"]
		const scale = "statefulsets/" + release + "-redis/scale"
		n.do(t, http.MethodPut, n.apps+scale, object{"metadata": object{"name": release + "-redis"}, "spec": object{"replicas": 5}}, nil)
		passwords, pods := n.secret(t, release), n.templates(t)[:2]
		for _, args := range [][]string{{"upgrade", release, chart, "--set", "servers.count=4"}, {"rollback", release, "1"}} {
			n.helm(t, "", args...)
			var size struct{ Spec struct{ Replicas int } }
			if n.do(t, http.MethodGet, n.apps+scale, nil, &size); size.Spec.Replicas != 5 {
				t.Errorf("%s has changed the number of servers to %d", args[0], size.Spec.Replicas)
			}
			if !reflect.DeepEqual(n.secret(t, release), passwords) || !reflect.DeepEqual(n.templates(t)[:2], pods) {
				t.Errorf("%s changes a password, or restarts members or servers", args[0])
			}
		}
		if other := installed["followers"].secret(t, release); bytes.Equal(other["password"], passwords["password"]) {
			t.Error("two releases have the same password")
		}
	})

	t.Run("existingSecret can name the generated Secret, or one of the user with that name", func(t *testing.T) {
		n := installed["plain"]
		passwords := n.secret(t, release)
		for _, name := range []string{release, ""} {
			if n.helm(t, "", "upgrade", release, chart, "--set", "auth.existingSecret="+name); !reflect.DeepEqual(n.secret(t, release), passwords) {
				t.Errorf("existingSecret=%s changes the passwords", name)
			}
		}
		n = a.newNamespace(t, "same-name")
		n.do(t, http.MethodPost, n.core+"secrets", object{"metadata": object{"name": release}, "data": passwords}, nil)
		n.helm(t, "", "install", release, chart, "--set", "auth.existingSecret="+release)
		n.helm(t, "", "uninstall", release)
		n.secret(t, release)
	})

	t.Run("an upgrade cannot switch to passwords that the servers do not have", func(t *testing.T) {
		for _, c := range []struct{ variant, secret, want string }{
			{"per-node", "", "set auth.existingSecret=own"},
			{"plain", "own", "copy redis-password to it from Secret ringmain"},
			{"plain", "missing", "copy redis-password to it from Secret ringmain"},
		} {
			_, err := helm(t, "", installed[c.variant].in("upgrade", release, chart, "--set", "auth.existingSecret="+c.secret)...)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%v: got %v", c, err)
			}
		}
		n := installed["per-node"]
		n.do(t, http.MethodPost, n.core+"secrets", object{"metadata": object{"name": "copy"}, "data": n.secret(t, "own")}, nil)
		n.helm(t, variants["per-node"], "upgrade", release, chart, "--set", "auth.existingSecret=copy")
	})

	t.Run("an upgrade cannot abandon the servers or their plan", func(t *testing.T) {
		for values, name := range map[string]string{
			variants["no-login"]:                                                      "plain",
			`{pool: {refuge_database: 9}}`:                                            "plain",
			`{existingServers: {urls: ["redis://a"]}}`:                                "no-login", // fail is the default
			`{existingServers: {urls: ["redis://a"]}, pool: {on_node_down: reroute}}`: "existing",
		} {
			if _, err := helm(t, values, installed[name].in("upgrade", release, chart)...); err == nil || !strings.Contains(err.Error(), "cannot change") {
				t.Errorf("%s: %v", values, err)
			}
		}
	})

	t.Run("an upgrade cannot change the set-up, or leave the volumes behind", func(t *testing.T) {
		for _, c := range []struct{ variant, values, want string }{
			{"plain", `{setup: durable}`, "setup from cache to durable"},
			{"durable", `{servers: {count: 3}}`, "setup from durable to cache"},
			{"durable", `{setup: durable, servers: {volume: {size: ""}}}`, "servers.volume.size set"},
			{"durable", `{setup: durable, servers: {zones: [a, b]}}`, "servers.zones []"},
		} {
			if _, err := helm(t, c.values, installed[c.variant].in("upgrade", release, chart)...); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%v: got %v", c, err)
			}
		}
	})

	t.Run("updates outlast stale DNS without minReadySeconds, which Kubernetes 1.29 ignores", func(t *testing.T) {
		const staleDNS = 30 * time.Second
		n := installed["plain"]
		pods := n.templates(t)
		start, _ := time.ParseDuration(regexp.MustCompile(`\d+`).FindString(pods[1].Spec.InitContainers[0].Command[2]) + "s")
		if delay := pods[1].Spec.Containers[0].ReadinessProbe.InitialDelaySeconds; start <= staleDNS || delay < 5 {
			t.Errorf("%s starts after %v, and is ready %d s later", pods[1].Name, start, delay)
		}
		member := n.workload(t, &pods[0], &pods[0].Spec.Containers[0])
		if delay := member.parse(t).Drain.Delay; time.Duration(delay) <= staleDNS {
			t.Errorf("%s leaves Raft after %v", pods[0].Name, delay)
		}
		for _, name := range []string{"-redis", "-members"} {
			var service corev1.Service
			if n.do(t, http.MethodGet, n.core+"services/"+release+name, nil, &service); !service.Spec.PublishNotReadyAddresses {
				t.Errorf("%s hides Pods during their delay", service.Name)
			}
		}
	})

	t.Run("the Service leads to the followers, if there are any", func(t *testing.T) {
		for name, want := range map[string]string{"plain": "ringmain-0 Cluster", "followers": "ringmain-followers-0 Cluster", "per-node": "ringmain-followers-0 Local"} {
			n, service := installed[name], corev1.Service{}
			n.do(t, http.MethodGet, n.core+"services/"+release, nil, &service)
			var got []string
			for _, pod := range n.templates(t) {
				if maps.Equal(pod.Labels, service.Spec.Selector) {
					got = append(got, pod.Name, string(*service.Spec.InternalTrafficPolicy))
				}
			}
			if strings.Join(got, " ") != want {
				t.Errorf("%s: the Service selects %q, want %s", name, got, want)
			}
		}
	})

	t.Run("the alerts and the dashboard are the shipped ones", func(t *testing.T) {
		n := installed["monitoring"]
		var rule struct {
			Metadata metav1.ObjectMeta
			Spec     json.RawMessage
		}
		n.do(t, http.MethodGet, "/apis/monitoring.coreos.com/v1/namespaces/"+n.name+"/prometheusrules/"+release, nil, &rule)
		var got, want object
		own := `namespace=~\"monitoring|\", release=~\"ringmain|\"`
		strict(t, "the rule", strings.NewReplacer("{"+own+"}", "", own+", ", "").Replace(string(rule.Spec)), &got)
		strict(t, "alerts.yaml", read(t, "prometheus", "alerts.yaml"), &want)
		if !reflect.DeepEqual(got, want) || rule.Metadata.Labels["release"] != "prometheus" {
			t.Errorf("the rule has %v and %s", rule.Metadata.Labels, rule.Spec)
		}
		if n.configMap(t, release+"-dashboard")["ringmain.json"] != read(t, "grafana", "ringmain.json") {
			t.Error("the dashboard differs")
		}
	})
}

func TestChartAcceptsTheValuesInTheManual(t *testing.T) {
	examples := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(read(t, root, "docs", "kubernetes.md"), -1)
	for _, example := range examples {
		if sidecarInManual.MatchString(example[0]) {
			continue
		}
		if _, err := helm(t, example[1], "template", release, chart); err != nil {
			t.Error(err)
		}
	}
	if len(examples) == 0 {
		t.Error("there are no examples")
	}
}

func TestChartInThePackagesIsComplete(t *testing.T) {
	values := `{auth: {existingSecret: own}, monitoring: {alerts: true, dashboard: true}}`
	want, err := helm(t, values, "template", release, chart)
	if err != nil {
		t.Fatal(err)
	}
	deb := t.TempDir()
	must(t, "dpkg-deb", "--extract", only(t, mustPackages(t), "*.deb"), deb)
	for _, dir := range []string{unpackArchive(t), filepath.Join(deb, "usr/share/doc/ringmain")} {
		if got, err := helm(t, values, "template", release, filepath.Join(dir, "deploy", chart)); got != want {
			t.Errorf("the chart in %s differs (%v)", dir, err)
		}
	}
}
