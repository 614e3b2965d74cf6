package deploy

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"
)

// renderedObject has the fields of any object of the chart that say what users' values do to it.
type renderedObject struct {
	Kind     string
	Metadata metav1.ObjectMeta
	Spec     struct {
		Type        string
		Ports       []corev1.ServicePort
		Template    *corev1.PodTemplateSpec
		JobTemplate struct {
			Spec struct{ Template *corev1.PodTemplateSpec }
		}
	}
}

func renderAll(t *testing.T, values string) (all []renderedObject) {
	t.Helper()
	out, err := helm(t, values, "template", release, chart)
	if err != nil {
		t.Fatal(err)
	}
	for text := range strings.SplitSeq(out, "\n---\n") {
		var o renderedObject
		if err := yaml.Unmarshal([]byte(text), &o); err != nil {
			t.Fatal(err)
		}
		if o.Kind == "CronJob" {
			o.Spec.Template = o.Spec.JobTemplate.Spec.Template
		}
		if o.Kind != "" {
			all = append(all, o)
		}
	}
	return all
}

func TestChartPassesTheUsualValuesOn(t *testing.T) {
	const text = `a: "b" {{ c }}`
	const extras = `podLabels: {team: own}, priorityClassName: high, extraInitContainers: [{name: extra}], extraContainers: [{name: extra}],
  extraVolumes: [{name: extra}], extraVolumeMounts: [{name: extra, mountPath: /extra}], extraEnv: [{name: extra}]`
	const common = `commonLabels: {cost: "12"}, commonAnnotations: {note: '` + text + `'}, podLabels: {team: all, tier: data},
  podAnnotations: {note: '` + text + `'}, priorityClassName: low, affinity: {nodeAffinity: {}}, monitoring: {podMonitor: true, dashboard: true},
  service: {type: NodePort, port: 6379, nodePort: 30000, annotations: {balancer: internal}, labels: {balancer: internal}},
  servers: {` + extras + `}, members: {` + extras + `}, followers: {replicas: 1, ` + extras + `}, `
	for setup, wantPods := range map[string]int{"setup: cache": 4, "setup: durable, backup: {enabled: true, " + extras + "}": 7} {
		pods := 0
		for _, o := range renderAll(t, "{"+common+setup+"}") {
			what := o.Kind + " " + o.Metadata.Name
			if o.Metadata.Labels["cost"] != "12" || o.Metadata.Annotations["note"] != text {
				t.Errorf("%s has %v and %v", what, o.Metadata.Labels, o.Metadata.Annotations)
			}
			if what == "Service "+release && (o.Spec.Type != "NodePort" || o.Spec.Ports[0].Port != 6379 || o.Spec.Ports[0].NodePort != 30000 ||
				o.Metadata.Labels["balancer"] == "" || o.Metadata.Annotations["balancer"] == "") {
				t.Errorf("%s is %+v", what, o)
			}
			if pod := o.Spec.Template; pod != nil {
				pods++
				checkExtras(t, what, pod, text)
			}
		}
		if pods != wantPods {
			t.Errorf("%.14s has %d kinds of Pods, want %d", setup, pods, wantPods)
		}
	}
}

func checkExtras(t *testing.T, what string, pod *corev1.PodTemplateSpec, note string) {
	t.Helper()
	component, want := pod.Labels["app.kubernetes.io/component"], "own data high"
	if component == "scaler" {
		want = "all data low"
	}
	got := pod.Labels["team"] + " " + pod.Labels["tier"] + " " + pod.Spec.PriorityClassName
	if got != want || pod.Annotations["note"] != note || pod.Spec.Affinity == nil {
		t.Errorf("%s has %q, %v and %v", what, got, pod.Annotations, pod.Spec.Affinity)
	}
	if component == "scaler" || component == "backup-job" {
		return
	}
	isExtra := func(c corev1.Container) bool { return c.Name == "extra" && *c.SecurityContext.RunAsUser > 0 }
	main := pod.Spec.Containers[0]
	if isExtra(main) || !slices.ContainsFunc(pod.Spec.Containers, isExtra) || !slices.ContainsFunc(pod.Spec.InitContainers, isExtra) ||
		!slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == "extra" }) ||
		!slices.ContainsFunc(main.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == "extra" }) ||
		!slices.ContainsFunc(main.Env, func(e corev1.EnvVar) bool { return e.Name == "extra" }) {
		t.Errorf("%s lacks something extra: %+v", what, pod.Spec)
	}
}

func TestChartNamesADefaultThatIsDeleted(t *testing.T) {
	for _, path := range []string{"setup", "service.port", "servers.program", "backup.schedule", "quorum.counters", "quorum.resources.limits.memory"} {
		_, err := helm(t, "", "template", release, chart, "--set", path+"=null")
		if err == nil || !strings.Contains(err.Error(), "set none of these to null: "+path+"\n") {
			t.Errorf("without %s: got %v", path, err)
		}
	}
}

func TestChartGivesVolumesFourTimesTheMemory(t *testing.T) {
	for servers, want := range map[string]string{
		`{}`: "2Gi", `{maxmemory: 600mb}`: "3Gi", `{maxmemory: 4gb}`: "16Gi", `{maxmemory: 4gb, volume: {size: 9Gi}}`: "9Gi",
		`{maxmemory: 4gb, volume: {initialSize: 2Gi}}`: "2Gi", `{maxmemory: 4gb, volume: {size: 2Gi, initialSize: 2Gi}}`: "2Gi",
	} {
		claim := renderedSet(t, `{setup: durable, servers: `+servers+`}`, "servers-durable.yaml").Spec.VolumeClaimTemplates[0]
		if got := claim.Spec.Resources.Requests.Storage().String(); got != want {
			t.Errorf("%s: got %s, want %s", servers, got, want)
		}
	}
}
