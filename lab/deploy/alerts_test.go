package deploy

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/template"

	"sigs.k8s.io/yaml"
)

// sample is a series of one proxy, with its values in promtool's notation: one for each minute.
type sample struct{ series, broken, healthy string }

// alertCase is a fault for which one alert fires, and no other.
type alertCase struct {
	alert   string
	samples []sample
	// labels are those of the alert, apart from severity and the labels of the target.
	labels string
	// shared is set if all proxies of a release cause one alert together.
	shared bool
	// minute is when the alert fires. The default is 16.
	minute int
	// value is how the summary shows $value.
	value string
	// advice is a part of the action.
	advice string
}

const (
	zero, one, two = "0+0x120", "1+0x120", "2+0x120"
	growing        = "0+60x120"
	ofNode         = `pool="main",node="a"`
	ofVoter        = `quorum="safe",node="a"`
)

// inPool adds the series that tells the pool's set-up, and that of another pool.
func inPool(setup string, samples ...sample) []sample {
	return append(samples,
		sample{`ringmain_pool_info{pool="main",setup="` + setup + `"}`, one, one},
		sample{`ringmain_pool_info{pool="other",setup="cache"}`, one, one})
}

var (
	serverDown = sample{`ringmain_server_up{` + ofNode + `}`, zero, one}
	serverFull = []sample{
		{`ringmain_server_fill_ratio{` + ofNode + `}`, "0.95+0x120", "0.95+0x120"},
		{`ringmain_server_evictions_total{` + ofNode + `}`, zero, growing},
	}
)

var alertCases = []alertCase{
	{alert: "RingmainDown", samples: []sample{{`up{}`, zero, one}}},
	{alert: "RingmainEventLoopBlocked", labels: `loop="1"`, samples: []sample{{`ringmain_loop_up{loop="1"}`, zero, one}}},
	{alert: "RingmainServerDown", labels: ofNode + `,setup="cache"`, samples: inPool("cache", serverDown), advice: "Other servers"},
	{alert: "RingmainServerDown", labels: ofNode + `,setup="durable"`, samples: inPool("durable", serverDown), advice: "with its data"},
	{alert: "RingmainServerDown", labels: ofNode + `,setup="pass-through"`, samples: inPool("pass-through", serverDown), advice: "provider"},
	{alert: "RingmainServerSlow", labels: ofNode, samples: []sample{{`ringmain_server_slow{` + ofNode + `}`, one, zero}}},
	{alert: "RingmainReplicaSlow", labels: ofNode + `,address="b:6379"`, samples: []sample{
		{`ringmain_replica_slow{` + ofNode + `,address="b:6379"}`, one, zero},
	}},
	{alert: "RingmainProxySlow", samples: []sample{{`ringmain_proxy_slow{}`, "1+0x13 0 1+0x120", "0+0x13 1 0+0x120"}}},
	{alert: "RingmainBackupOverdue", labels: `pool="main"`, shared: true, advice: "dismiss backup_overdue --pool main", samples: []sample{
		{`ringmain_backup_due_timestamp_seconds{pool="main"}`, "300+0x120", "300+60x120"},
	}},
	{alert: "RingmainKeysFell", labels: `pool="main"`, shared: true, samples: []sample{{`ringmain_backup_keys_fell{pool="main"}`, one, zero}}},
	{alert: "RingmainRestoreIncomplete", labels: `pool="main"`, shared: true, samples: []sample{
		{`ringmain_restore_incomplete{pool="main"}`, one, "0+0x12 1+0x5 0+0x120"},
	}},
	{alert: "RingmainPasswordsDiffer", labels: `pool="main"`, shared: true, samples: []sample{{`ringmain_fleet_passwords_differ{pool="main"}`, one, zero}}},
	{alert: "RingmainStoreUnwritable", labels: `member="m:7390"`, shared: true, samples: []sample{
		{`ringmain_store_unwritable{member="m:7390"}`, one, zero},
	}},
	{alert: "RingmainServerUnsaved", labels: ofNode + `,address="a:1"`, shared: true, samples: []sample{
		{`ringmain_node_unsaved{` + ofNode + `,address="a:1"}`, one, "0+0x12 1+0x5 0+0x120"},
	}},
	{alert: "RingmainStoreSlow", samples: []sample{{`ringmain_store_slow{}`, one, zero}}},
	{alert: "RingmainCommandsWait", labels: ofNode, samples: []sample{
		{`ringmain_node_longest_wait_seconds{` + ofNode + `,cause="replica"}`, two, "0+0x14 3 0+0x120"},
		{`ringmain_node_longest_wait_seconds{` + ofNode + `,cause="down"}`, zero, zero},
	}},
	{alert: "RingmainNodeHasOneCopy", labels: ofNode, shared: true, samples: []sample{{`ringmain_node_copies{` + ofNode + `}`, one, two}}},
	{alert: "RingmainNodeRefusesWrites", labels: ofNode, shared: true, samples: []sample{
		{`ringmain_node_copies{` + ofNode + `}`, two, two},
		{`ringmain_node_min_copies{` + ofNode + `}`, "3+0x120", two},
	}},
	{alert: "RingmainReplicaNotInSync", labels: ofNode + `,address="b:6379"`, shared: true, minute: 31, samples: []sample{
		{`ringmain_replica_state{` + ofNode + `,address="b:6379",state="in_sync"}`, zero, one},
		{`ringmain_replica_state{` + ofNode + `,address="b:6379",state="out"}`, one, zero},
	}},
	{alert: "RingmainNodeKeepsFailingOver", labels: ofNode, shared: true, samples: []sample{
		{`ringmain_node_failovers_total{` + ofNode + `}`, "0 1 2 3 4+0x120", "0 1 2+0x120"},
	}},
	{alert: "RingmainPoolRefusesCommands", labels: `pool="main"`, samples: []sample{
		{`ringmain_topology_permit_seconds{pool="main"}`, zero, one},
	}},
	{alert: "RingmainQuorumWithoutMajority", labels: `quorum="safe"`, minute: 2, samples: []sample{
		{`ringmain_quorum_server_state{quorum="safe",node="a",state="votes"}`, zero, zero},
		{`ringmain_quorum_server_state{quorum="safe",node="b",state="votes"}`, zero, one},
		{`ringmain_quorum_server_state{quorum="safe",node="c",state="votes"}`, one, one},
	}},
	{alert: "RingmainQuorumServerDoesNotVote", labels: `quorum="safe",node="a",state="votes"`, samples: []sample{
		{`ringmain_quorum_server_state{quorum="safe",node="a",state="votes"}`, zero, one},
		{`ringmain_quorum_server_state{quorum="safe",node="b",state="votes"}`, one, one},
		{`ringmain_quorum_server_state{quorum="safe",node="c",state="votes"}`, one, one},
	}},
	{alert: "RingmainQuorumWithoutMajority", labels: `quorum="safe"`, minute: 2, samples: []sample{
		{`ringmain_quorum_server_state{` + ofVoter + `,state="votes"}`, zero, zero},
		{`ringmain_quorum_first_quarantine{quorum="safe"}`, zero, one},
	}},
	{alert: "RingmainQuorumServerRefuses", labels: ofVoter + `,obstacle="disk"`, shared: true, samples: []sample{
		{`ringmain_quorum_server_refuses{` + ofVoter + `,obstacle="disk"}`, one, "_x14 1 stale"},
	}},
	{alert: "RingmainQuorumNearLimit", labels: ofVoter + `,limit="maxmemory"`, shared: true, value: "95%", advice: "maxmemory on all servers",
		samples: []sample{{`ringmain_quorum_server_fill_ratio{` + ofVoter + `,limit="maxmemory"}`, "0.95+0x120", "0.8+0x120"}}},
	{alert: "RingmainQuorumNearLimit", labels: ofVoter + `,limit="max_keys"`, shared: true, value: "95%", advice: "of all proxies",
		samples: []sample{{`ringmain_quorum_server_fill_ratio{` + ofVoter + `,limit="max_keys"}`, "0.95+0x120", "0.8+0x120"}}},
	{alert: "RingmainQuorumServerCannotSave", labels: ofVoter, shared: true, samples: []sample{
		{`ringmain_quorum_server_unsaved{` + ofVoter + `}`, one, zero},
	}},
	{alert: "RingmainQuorumSettingsDiffer", labels: `quorum="safe"`, samples: []sample{
		{`ringmain_quorum_settings_differ{quorum="safe"}`, one, "1+0x5 0+0x120"},
	}},
	{alert: "RingmainQuorumRepairsRunOut", labels: `quorum="safe"`, shared: true, value: "95%", samples: []sample{
		{`ringmain_quorum_epochs_used_ratio{quorum="safe"}`, "0.95+0x120", "0.1+0x120"},
	}},
	{alert: "RingmainQuorumServerSlow", labels: ofVoter, samples: []sample{
		{`ringmain_quorum_server_slow{` + ofVoter + `}`, one, "0+0x13 1 0+0x120"},
		{`ringmain_proxy_slow{}`, zero, zero},
	}},
	{alert: "RingmainWritesForgotten", labels: ofNode, samples: []sample{
		{`ringmain_node_waits_total{` + ofNode + `,end="forgotten"}`, growing, one},
		{`ringmain_node_waits_total{` + ofNode + `,end="served"}`, growing, growing},
	}},
	{alert: "RingmainOutcomeUnknown", samples: []sample{
		{`ringmain_commands_total{family="hash",result="uncertain"}`, growing, one},
		{`ringmain_commands_total{family="list",result="uncertain"}`, growing, zero},
		{`ringmain_commands_total{family="hash",result="ok"}`, growing, growing},
	}},
	{alert: "RingmainServerNearlyFull", labels: ofNode + `,setup="pass-through"`, shared: true, value: "95%",
		samples: inPool("pass-through", serverFull...), advice: "Raise its maxmemory."},
	{alert: "RingmainServerNearlyFull", labels: ofNode + `,setup="cache"`, shared: true, value: "95%",
		samples: inPool("cache", serverFull...), advice: "instead of refusing"},
	{alert: "RingmainServerNearlyFull", labels: ofNode + `,setup="durable"`, shared: true, value: "95%",
		samples: inPool("durable", serverFull...), advice: "Do not let it evict"},
	{alert: "RingmainServerRefusesCommands", labels: ofNode + `,cause="oom"`, shared: true, samples: []sample{
		{`ringmain_server_failed_commands_total{` + ofNode + `,cause="oom"}`, growing, one},
		{`ringmain_server_failed_commands_total{` + ofNode + `,cause="command"}`, growing, growing},
	}},
	{alert: "RingmainHitRateFell", labels: `pool="main"`, shared: true, minute: 60, value: "50%", samples: []sample{
		{`ringmain_client_hits_total{` + ofNode + `}`, "0+60000x40 2430000+30000x80", "0+60000x120"},
		{`ringmain_client_misses_total{` + ofNode + `}`, "0+0x40 30000+30000x80", zero},
	}},
	{alert: "RingmainMoveStuck", labels: `pool="main"`, shared: true, samples: []sample{
		{`ringmain_move_active{pool="main"}`, one, one},
		{`ringmain_move_progress_ratio{pool="main"}`, "0.5+0x120", "0+0.005x120"},
	}},
	{alert: "RingmainMemoryNearLimit", value: "90%", samples: []sample{
		{`ringmain_buffer_bytes{}`, "90+0x120", "70+0x120"},
		{`ringmain_buffer_limit_bytes{}`, "100+0x120", "100+0x120"},
	}},
	{alert: "RingmainTooManyClients", labels: `reason="max_clients"`, samples: []sample{
		{`ringmain_clients_refused_total{reason="max_clients"}`, growing, one},
	}},
	{alert: "RingmainOverloaded", value: "991ms", samples: []sample{
		{`ringmain_loop_lag_seconds_bucket{loop="0",le="0.01"}`, zero, growing},
		{`ringmain_loop_lag_seconds_bucket{loop="0",le="0.1"}`, zero, growing},
		{`ringmain_loop_lag_seconds_bucket{loop="0",le="1"}`, growing, growing},
		{`ringmain_loop_lag_seconds_bucket{loop="0",le="+Inf"}`, growing, growing},
	}},
	{alert: "RingmainCertificateEndsSoon", labels: `setting="pools.main.tls",server="h:1"`, samples: []sample{
		{`ringmain_certificate_urgency{setting="pools.main.tls",server="h:1"}`, one, zero},
	}},
	{alert: "RingmainCertificateEnds", labels: `setting="pools.main.tls",server="h:1"`, samples: []sample{
		{`ringmain_certificate_urgency{setting="pools.main.tls",server="h:1"}`, two, zero},
	}},
	{alert: "RingmainReloadRefused", samples: []sample{{`ringmain_config_reload_failed{}`, one, zero}}},
	{alert: "RingmainUpgradeFailed", samples: []sample{{`ringmain_upgrades_failed_total{}`, "0+0x5 1+0x120", one}}},
	{alert: "RingmainProxiesPlaceKeysDifferently", labels: `pool="main"`, shared: true, minute: 11, samples: []sample{
		{`ringmain_pool_placement_differs{pool="main"}`, one, zero},
	}},
	{alert: "RingmainServersDiffer", labels: `pool="main"`, minute: 61, samples: []sample{
		{`ringmain_topology_nodes_differ{pool="main"}`, one, zero},
	}},
}

// scraped is a release with two proxies. All releases have the same names for their proxies, pools and nodes.
type scraped struct {
	labels string
	broken bool
}

var (
	ownRelease     = scraped{`namespace="shop",release="one"`, true}
	otherRelease   = scraped{`namespace="shop",release="one-more"`, true}
	otherNamespace = scraped{`namespace="shop-test",release="one"`, true}
	healthyRelease = scraped{`namespace="shop",release="healthy"`, false}
	// These come from scraping that the chart has not set up.
	healthySidecar = scraped{`namespace="shop"`, false}
	noLabels       = scraped{``, true}

	instances = []string{`instance="10.0.0.1:9381"`, `instance="10.0.0.2:9381"`}
)

var labelPair = regexp.MustCompile(`(\w+)="([^"]*)"`)

// labelSet parses lists of labels.
func labelSet(lists ...string) map[string]string {
	set := map[string]string{}
	for _, found := range labelPair.FindAllStringSubmatch(strings.Join(lists, ","), -1) {
		set[found[1]] = found[2]
	}
	return set
}

// series returns the name of a series.
func series(metric string, labels map[string]string) string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		pairs = append(pairs, fmt.Sprintf("%s=%q", name, labels[name]))
	}
	return metric + "{" + strings.Join(pairs, ",") + "}"
}

// annotations returns the texts of an alert with the given labels. Unlike Prometheus, it fails if they use a missing label.
func (c alertCase) annotations(t *testing.T, rule alertRule, labels map[string]string) map[string]string {
	t.Helper()
	shown := func(string) string { return c.value }
	texts := map[string]string{}
	for name, text := range rule.Annotations {
		parsed, err := template.New(name).Option("missingkey=error").
			Funcs(template.FuncMap{"humanizePercentage": shown, "humanizeDuration": shown}).Parse(`{{ $labels := . }}{{ $value := "" }}` + text)
		if err != nil {
			t.Fatalf("%s: %v", c.alert, err)
		}
		var b strings.Builder
		if err := parsed.Execute(&b, labels); err != nil {
			t.Fatalf("%s: %v", c.alert, err)
		}
		texts[name] = b.String()
	}
	if !strings.Contains(texts["action"], c.advice) {
		t.Errorf("%s{%s} advises %q, want %q", c.alert, c.labels, texts["action"], c.advice)
	}
	return texts
}

// forPromtool returns a test in which exactly the releases in firing have the alert, and those in silent have none.
func (c alertCase) forPromtool(t *testing.T, rule alertRule, firing, silent []scraped) object {
	t.Helper()
	const job = `job="ringmain"`
	var input, alerts []object
	for _, r := range slices.Concat(firing, silent) {
		for _, instance := range instances {
			for _, s := range c.samples {
				metric, _, _ := strings.Cut(s.series, "{")
				values := s.healthy
				if r.broken {
					values = s.broken
				}
				input = append(input, object{"series": series(metric, labelSet(s.series, r.labels, job, instance)), "values": values})
			}
		}
	}
	sources := instances
	if c.shared {
		sources = []string{""}
	}
	for _, r := range firing {
		for _, instance := range sources {
			labels := labelSet(c.labels, r.labels, job, instance)
			maps.Copy(labels, rule.Labels)
			alerts = append(alerts, object{"exp_labels": labels, "exp_annotations": c.annotations(t, rule, labels)})
		}
	}
	at := fmt.Sprint(cmp.Or(c.minute, 16), "m")
	others := fmt.Sprintf(`ALERTS{alertstate="firing",alertname!=%q}`, c.alert)
	return object{
		"name": c.alert + "{" + c.labels + "}", "interval": "1m", "input_series": input,
		"alert_rule_test":  []object{{"eval_time": at, "alertname": c.alert, "exp_alerts": alerts}},
		"promql_expr_test": []object{{"eval_time": at, "expr": others}},
	}
}

// testRules runs all cases on a file of rules.
func testRules(t *testing.T, text string, firing, silent []scraped) {
	t.Helper()
	rules := alertRules(t)
	var tests []object
	for _, c := range alertCases {
		i := slices.IndexFunc(rules, func(r alertRule) bool { return r.Alert == c.alert })
		if i < 0 {
			t.Fatalf("there is no alert %s", c.alert)
		}
		tests = append(tests, c.forPromtool(t, rules[i], firing, silent))
	}
	file, err := yaml.Marshal(object{"rule_files": []string{"rules.yaml"}, "evaluation_interval": "1m", "tests": tests})
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	write(t, filepath.Join(dir, "rules.yaml"), text)
	write(t, filepath.Join(dir, "tests.yaml"), string(file))
	if _, err := command(t, []string{fewerCollections}, tool(t, "promtool"), "test", "rules", filepath.Join(dir, "tests.yaml")); err != nil {
		t.Error(err)
	}
}

func TestEachAlertHasACaseWithExistingSeries(t *testing.T) {
	for _, r := range alertRules(t) {
		if !slices.ContainsFunc(alertCases, func(c alertCase) bool { return c.alert == r.Alert }) {
			t.Errorf("no test shows that %s fires: add it to alertCases", r.Alert)
		}
	}
	metrics := metricsOfRingmain(t)
	for _, c := range alertCases {
		for _, s := range c.samples {
			metric, _, _ := strings.Cut(s.series, "{")
			want, ok := metrics[metric]
			want = slices.Compact(slices.Sorted(slices.Values(want)))
			if !ok || !slices.Equal(slices.Sorted(maps.Keys(labelSet(s.series))), want) {
				t.Errorf("%s: Ringmain has no series like %s; its labels are %v", c.alert, s.series, want)
			}
		}
	}
}

func TestAlertsFireForEachBrokenReleaseWithItsLabels(t *testing.T) {
	broken := []scraped{ownRelease, otherRelease, otherNamespace, noLabels}
	testRules(t, read(t, "prometheus", "alerts.yaml"), broken, []scraped{healthyRelease})
}

func TestChartAlertsFireOnlyForTheirOwnRelease(t *testing.T) {
	out, err := helm(t, `{monitoring: {podMonitor: true, alerts: true}}`,
		"template", "one", chart, "--namespace", "shop", "--show-only", "templates/monitoring.yaml")
	if err != nil {
		t.Fatal(err)
	}
	specs := map[string]json.RawMessage{}
	for text := range strings.SplitSeq(out, "\n---\n") {
		var o struct {
			Kind string
			Spec json.RawMessage
		}
		if err := yaml.Unmarshal([]byte(text), &o); err != nil {
			t.Fatal(err)
		}
		specs[o.Kind] = o.Spec
	}
	for label, value := range map[string]string{"job": "ringmain", "release": "one"} {
		if !strings.Contains(string(specs["PodMonitor"]), fmt.Sprintf(`"replacement":%q,"targetLabel":%q`, value, label)) {
			t.Errorf("the PodMonitor does not set %s to %s: %s", label, value, specs["PodMonitor"])
		}
	}
	testRules(t, string(specs["PrometheusRule"]), []scraped{ownRelease, noLabels}, []scraped{otherRelease, otherNamespace, healthySidecar})
}
