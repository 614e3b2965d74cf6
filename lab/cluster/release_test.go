package cluster

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// release is an installation of the chart. Its name has "ringmain" in it, and so is that of its Service and its Secret.
type release struct {
	*namespace
	name string
}

// install waits until the release is ready. earlier selects the chart and the program of 0.8.0. values are as for --set.
func (n *namespace) install(name string, earlier bool, values string) *release {
	n.Helper()
	r := &release{n, name}
	r.helm(r.installArguments(earlier, values)...)
	return r
}

func (r *release) installArguments(earlier bool, values string) []string {
	from, tag := chart, r.tagOf(presentImage)
	if earlier {
		from, tag = earlierChart(), r.tagOf(earlierImage)
	}
	if image := os.Getenv(serverVariable); image != "" {
		values += ",servers.image=" + image
	}
	if seconds := os.Getenv(delayVariable); seconds != "" {
		values += ",servers.startDelaySeconds=" + seconds
	}
	return []string{"install", r.name, from, "--set", "image.repository=" + repository, "--set-string", "image.tag=" + tag, "--set", values}
}

// helm runs a command with --wait.
func (r *release) helm(args ...string) string {
	r.Helper()
	return r.must("", "helm", append(args, "--wait", "--timeout", patience.String())...)
}

// upgrade installs the present chart and program with --reuse-values, and returns the notes. values are as for --set.
func (r *release) upgrade(values string) string {
	r.Helper()
	return r.helm(r.upgradeArguments(values)...)
}

func (r *release) upgradeArguments(values string) []string {
	return []string{"upgrade", r.name, chart, "--reuse-values", "--set-string", "image.tag=" + r.tagOf(presentImage), "--set", values}
}

// revision returns the number for helm rollback.
func (r *release) revision() string {
	r.Helper()
	var status struct{ Version int }
	r.check("helm status", json.Unmarshal([]byte(r.must("", "helm", "status", r.name, "-o", "json")), &status))
	return fmt.Sprint(status.Version)
}

func (r *release) address() string { return r.name + "." + r.namespace.name + ".svc:6380" }

func (r *release) secret(key string) string {
	r.Helper()
	var s corev1.Secret
	r.get(&s, "secret", r.name)
	return strings.TrimSuffix(string(s.Data[key]), "\n")
}

func (r *release) selector(component string) string {
	return "app.kubernetes.io/instance=" + r.name + ",app.kubernetes.io/component=" + component
}

func (r *release) pods(component string) []corev1.Pod {
	r.Helper()
	var list corev1.PodList
	r.get(&list, "pods", "-l", r.selector(component))
	return list.Items
}

func isReady(p *corev1.Pod) bool {
	return p.DeletionTimestamp == nil && slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

// settle waits until the release has so many servers, and all its Pods are ready. The scaler is last, because it waits for the others.
func (r *release) settle(servers int) {
	r.Helper()
	r.until("all Pods are ready", func() error {
		for _, want := range []struct {
			component string
			pods      int
		}{{"member", 3}, {"server", servers}, {"scaler", 1}} {
			pods := r.pods(want.component)
			if i := slices.IndexFunc(pods, func(p corev1.Pod) bool { return !isReady(&p) }); i >= 0 {
				return fmt.Errorf("%s is not", pods[i].Name)
			}
			if len(pods) != want.pods {
				return fmt.Errorf("there are %d of the component %s", len(pods), want.component)
			}
		}
		return nil
	})
}

// replace deletes Pods, and waits until they have ended. The arguments are for kubectl delete pod.
func (r *release) replace(args ...string) {
	r.Helper()
	r.kubectl(append([]string{"delete", "pod", "--timeout", patience.String()}, args...)...)
}

// ringmain runs a command in a member.
func (r *release) ringmain(args ...string) (string, error) {
	return r.try("", "kubectl", slices.Concat([]string{"exec", r.name + "-0", "--", "/ringmain"}, args, []string{"--config", "/etc/ringmain/member.yaml"})...)
}

// sendAs returns the reply of the server in a Pod, which is an error message if it refuses the password.
func (r *release) sendAs(password, pod string, command ...string) (string, error) {
	return r.try("", "kubectl", append([]string{"exec", pod, "-c", "redis", "--", "env", "REDISCLI_AUTH=" + password, "redis-cli"}, command...)...)
}

func (r *release) send(pod string, command ...string) string {
	r.Helper()
	reply, err := r.sendAs(r.secret("redis-password"), pod, command...)
	r.check(pod, err)
	return reply
}

// primaries returns the Pods of the servers that call themselves so.
func (r *release) primaries() []corev1.Pod {
	r.Helper()
	return slices.DeleteFunc(r.pods("server"), func(p corev1.Pod) bool { return !strings.HasPrefix(r.send(p.Name, "ROLE"), "master") })
}

// endpoints returns the Pods to which the Service leads, sorted.
func (r *release) endpoints() (pods []string) {
	r.Helper()
	var list struct {
		Items []struct {
			Endpoints []struct {
				Conditions struct{ Ready bool }
				TargetRef  struct{ Name string }
			}
		}
	}
	r.get(&list, "endpointslices", "-l", "kubernetes.io/service-name="+r.name)
	for _, slice := range list.Items {
		for _, e := range slice.Endpoints {
			if e.Conditions.Ready {
				pods = append(pods, e.TargetRef.Name)
			}
		}
	}
	slices.Sort(pods)
	return slices.Compact(pods)
}

// otherCopy returns the name of the other Pod of the same node.
func otherCopy(pod string) string {
	return strings.NewReplacer("-redis-a-", "-redis-b-", "-redis-b-", "-redis-a-").Replace(pod)
}
