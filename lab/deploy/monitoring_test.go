package deploy

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// metricsOfRingmain returns the labels of each metric. It reads them from a file that the tests of package admin
// compare with the real metrics.
func metricsOfRingmain(t *testing.T) map[string][]string {
	t.Helper()
	all := map[string][]string{"ringmain_build_info": {"version", "goversion"}, "up": {}}
	label := regexp.MustCompile(`(\w+)="`)
	for line := range strings.Lines(read(t, root, "internal", "admin", "testdata", "metrics.txt")) {
		if name := regexp.MustCompile(`^\w+`).FindString(line); name != "" {
			for _, found := range label.FindAllStringSubmatch(line, -1) {
				all[name] = append(all[name], found[1])
			}
			if _, ok := all[name]; !ok {
				all[name] = []string{}
			}
		}
	}
	return all
}

var (
	selector = regexp.MustCompile(`\b(up|ringmain_\w+)\b(?:\{([^}]*)\})?`)
	matcher  = regexp.MustCompile(`(\w+)(?:=|!=|=~|!~)"`)
	grouping = regexp.MustCompile(`(?:by|without|ignoring|group_left) \(([^)]*)\)`)
)

// mistakes describes the metrics and labels in a query that do not exist.
func mistakes(query string, metrics map[string][]string) []string {
	var found, labels []string
	used := selector.FindAllStringSubmatch(query, -1)
	if len(used) == 0 {
		found = append(found, "it has no metric")
	}
	for _, s := range used {
		known, ok := metrics[s[1]]
		if !ok {
			found = append(found, "there is no metric "+s[1])
			continue
		}
		known = append(slices.Clone(known), "instance", "job", "namespace", "release")
		labels = append(labels, known...)
		for _, m := range matcher.FindAllStringSubmatch(s[2], -1) {
			if !slices.Contains(known, m[1]) {
				found = append(found, s[1]+" has no label "+m[1])
			}
		}
	}
	for _, g := range grouping.FindAllStringSubmatch(query, -1) {
		for name := range strings.SplitSeq(g[1], ", ") {
			if !slices.Contains(labels, name) {
				found = append(found, "no metric has the label "+name)
			}
		}
	}
	return found
}

func checkQuery(t *testing.T, where, query string, metrics map[string][]string) {
	t.Helper()
	for _, mistake := range mistakes(query, metrics) {
		t.Errorf("%s: %s: %s", where, query, mistake)
	}
}

func TestMistakesInQueriesAreFound(t *testing.T) {
	metrics := metricsOfRingmain(t)
	for _, query := range []string{"1 > 0", "ringmain_nosuch > 0", `ringmain_server_up{shard="a"} == 0`, "sum by (shard) (ringmain_server_up)"} {
		if len(mistakes(query, metrics)) != 1 {
			t.Errorf("%s: %q, want one mistake", query, mistakes(query, metrics))
		}
	}
}

// alertRule is a rule in alerts.yaml.
type alertRule struct {
	Alert, Expr         string
	Labels, Annotations map[string]string
}

func alertRules(t *testing.T) []alertRule {
	t.Helper()
	var file struct{ Groups []struct{ Rules []alertRule } }
	if err := yaml.Unmarshal([]byte(read(t, "prometheus", "alerts.yaml")), &file); err != nil || len(file.Groups) != 1 {
		t.Fatalf("%d groups (%v)", len(file.Groups), err)
	}
	return file.Groups[0].Rules
}

func TestAlertsUseExistingMetricsAndSayWhatToDo(t *testing.T) {
	metrics := metricsOfRingmain(t)
	headings := strings.ToLower(read(t, root, "docs", "runbooks.md"))
	for _, r := range alertRules(t) {
		checkQuery(t, r.Alert, r.Expr, metrics)
		if r.Annotations["summary"] == "" || r.Annotations["action"] == "" || r.Labels["severity"] == "" {
			t.Errorf("%s needs a severity, a summary and an action", r.Alert)
		}
		if link, ok := r.Annotations["runbook"]; ok {
			section := strings.ReplaceAll(strings.TrimPrefix(link, "docs/runbooks.md#"), "-", " ")
			if !strings.Contains(headings, "\n## "+section+"\n") {
				t.Errorf("%s: there is no runbook %s", r.Alert, link)
			}
		}
	}
}

func TestGrafanaDashboardUsesExistingMetrics(t *testing.T) {
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal([]byte(read(t, "grafana", "ringmain.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	metrics := metricsOfRingmain(t)
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			checkQuery(t, p.Title, target.Expr, metrics)
		}
	}
	if len(dashboard.Panels) == 0 {
		t.Error("there are no panels")
	}
}
