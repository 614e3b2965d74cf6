package findings

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/move"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// chartAddress returns the address of a server such as a-0, in the release ringmain in the namespace prod.
func chartAddress(server string) string {
	return "ringmain-redis-" + server + ".ringmain-redis.prod.svc:6379"
}

// inChart makes the reading that of a Pod of the chart. setup is cache, durable, or existing for existingServers.
func inChart(pod, setup string) func(*Reading) {
	return func(r *Reading) {
		variables := map[string]string{advice.ReleaseVariable: "ringmain", "POD_NAMESPACE": "prod", "POD_NAME": pod}
		r.Site, _ = advice.SiteOf(func(name string) string { return variables[name] }, "")
		p := &r.Pools[0]
		p.Setup, p.Managed, p.View = api.SetupDurable, true, &api.View{PermitSeconds: 1}
		if r.Site.IsMember() {
			p.Fleet = &api.FleetState{StoreAnswers: true, Store: "raft", Expected: 3}
			for i, name := range r.Site.Members() {
				p.Fleet.Members = append(p.Fleet.Members, api.Member{Name: name + "/:6380", State: api.MemberLive, Coordinator: i == 0})
			}
		}
		for i := range p.Servers {
			switch s := &p.Servers[i]; setup {
			case "cache":
				p.Setup, s.Address = api.SetupCache, chartAddress(fmt.Sprint(i))
			case "durable":
				s.Address = chartAddress(fmt.Sprint("a-", i))
				s.Replication = &api.Replication{Copies: 2, Replicas: []api.Replica{{Address: chartAddress(fmt.Sprint("b-", i)), State: api.ReplicaInSync}}}
			}
		}
	}
}

func inPool(edit func(*api.PoolState)) func(*Reading) { return func(r *Reading) { edit(&r.Pools[0]) } }

// inNode edits node a, if it has replicas.
func inNode(edit func(*api.Replication)) func(*Reading) {
	return inPool(func(p *api.PoolState) {
		if node := p.Servers[0].Replication; node != nil {
			edit(node)
		}
	})
}

// inStore edits the fleet, if the reading is a member's.
func inStore(edit func(*api.FleetState)) func(*Reading) {
	return inPool(func(p *api.PoolState) {
		if p.Fleet != nil {
			edit(p.Fleet)
		}
	})
}

var nodeA = advice.Subject{Pool: "main", Node: "a"}

func serverDown(c state.Condition) func(*Reading) {
	return inPool(func(p *api.PoolState) {
		s := &p.Servers[0]
		s.State, s.Condition, s.Reason = "down", c, advice.Clause(nodeA, c)
	})
}

func replicaOut(c state.Condition) func(*Reading) {
	return inNode(func(n *api.Replication) {
		r := &n.Replicas[0]
		n.Copies, r.State, r.Condition, r.Reason = 1, api.ReplicaOut, c, advice.Clause(nodeA, c)
	})
}

var (
	deadMember       = inStore(func(f *api.FleetState) { f.Members[2].State = api.MemberGone })
	previousPassword = func(r *Reading) { r.Outdated = []api.OutdatedClients{{Kind: api.PreviousPassword}} }
	overdueBackup    = inPool(func(p *api.PoolState) {
		p.Backups.LastSuccess, p.Backups.Due = noon.Add(-48*time.Hour), noon.Add(-time.Hour)
	})
)

// scenario is an edit of a healthy reading. Its name stands in the recordings, and is one word, or family/word.
type scenario struct {
	name string
	edit func(*Reading)
}

func editsOf(lists ...[]scenario) (edits []func(*Reading)) {
	for _, s := range slices.Concat(lists...) {
		edits = append(edits, s.edit)
	}
	return edits
}

// troubles returns edits that bring about every kind of finding, and every condition in each place that can have one.
func troubles() []func(*Reading) { return editsOf(troublesOfKinds(), troublesOfConditions()) }

func troublesOfKinds() []scenario {
	slow := &Slowness{Own: 1, Peers: 0.1}
	var waits []api.Wait
	for seconds := 9.0; seconds > 2; seconds-- {
		waits = append(waits, api.Wait{Cause: "reply", Seconds: seconds})
	}
	return []scenario{
		{"planned_stop", inState(1, "rerouted", "is about to stop")},
		{"dead_member", deadMember},
		{"overdue_backup", overdueBackup},
		{"many_stalls", stalling(manyStalls, time.Second)},
		{"long_stall", stalling(1, time.Minute)},
		{"starting", inState(0, "starting", "")},
		{"drained", inState(0, "rerouted", "is drained")},
		{"rerouted", inState(0, "rerouted", "does not answer")},
		{"unusable", unusable(0, "does not answer")},
		{"stuck_plan", stuckPlan},
		{"unusable_restarted", unusableFor(state.Restarted)},
		{"voters_without_identity", barredQuorum(voting.NoIdentity)},
		{"voters_with_other_config", barredQuorum(voting.OtherConfig)},
		{"voter_down", withQuorum("votes", "down", "votes")},
		{"voters_in_quarantine", withQuorum("votes", "quarantine", "quarantine")},
		{"quorum_down", withQuorum("down")},
		{"new_quorum", newQuorum},
		{"wiped_quorum", wipedQuorum},
		{"quorum_full", refusingQuorum(voting.OutOfMemory)},
		{"quorum_near_limits", quorumNearLimits},
		{"voters_with_other_patterns", all(withVoters(0, nil), func(r *Reading) { r.Quorums[0].Difference = voting.OtherPatterns })},
		{"nearly_full", reporting("a", filled(95, 0))},
		{"evicts", withPolicy("allkeys-lru", 0, filled(50, 0))},
		{"has_evicted", withPolicy("allkeys-lru", 0, filled(100, 7))},
		{"random_eviction", all(asCache, withPolicy("allkeys-random", 0, filled(50, 0)))},
		{"evicted_plan", all(asCache, withoutPermit, withPolicy("allkeys-random", 0, filled(100, 7)))},
		{"full_with_eviction", withPolicy("allkeys-lru", 0, ServerReading{OOM: 1})},
		{"slow", reporting("a", ServerReading{Slow: slow, SlowReplicas: map[string]*Slowness{chartAddress("b-0"): slow}})},
		{"save_failed", reporting("a", ServerReading{Usage: api.Usage{Persistence: api.Persistence{SaveFailed: true}}})},
		{"long_waits", reporting("a", ServerReading{Waits: waits})},
		{"move_copies", withMove(move.Status{Phase: move.Copying})},
		{"move_failed", withMove(move.Status{Phase: move.Failed, Since: noon, Note: "to try again, run ringmain reload"})},
		{"proxy_in_trouble", func(r *Reading) {
			r.Blocked, r.Stopping, r.Reloads.LastFailed, r.Buffers, r.BufferLimit = true, true, true, 1, 1
			r.SlowStore, r.SlowDisks = slow, []api.SlowDisk{{Member: "ringmain-1.ringmain-members.prod.svc:7390", Folder: "/data/raft"}}
			r.Certificates = []Certificate{{Setting: "pools.main.tls", Urgency: 1}}
			r.StaleCredentials = []StaleCredential{{Server: "a:1"}, {Server: "a:1", Certificates: true}}
			r.Outdated = []api.OutdatedClients{{Kind: api.PlainClients}}
			r.uncounted = map[api.Server]time.Time{{Pool: "main", Node: "a"}: noon.Add(-time.Hour)}
		}},
		{"errors", func(r *Reading) { r.Commands, r.Errors = 100, 100 }},
		{"other_patterns", otherPatterns()},
		{"other_patterns_with_objector", otherPatterns("10.0.0.8")},
		{"long_locks", longLocks},
		{"rate_limits", rateLimits},
		{"cached_locks", cachingLocks},
		{"refused_batches", refusedBatches},
		{"cached_jobs", cachingJobs},
		{"mistaken_patterns", mistakenPatterns},
		{"server_limits", func(r *Reading) {
			r.Pools[0].Servers[0].Limits = []api.ServerLimit{{Text: "refuses HELLO.", StopsMove: true}, {Text: "does not show some settings."}}
		}},
		{"hidden_counters", func(r *Reading) {
			r.HiddenCounters = []api.HiddenCounters{{Quorum: "safe", Unadopted: []string{"counter:*"}, Behind: []string{"counter:*"}}, {Quorum: "safe", Left: 2}, {Pool: "main"},
				{Newcomer: api.Newcomer{Pool: "main", Node: "a"}}}
		}},
		{"full_restarted_emptied", func(r *Reading) {
			reporting("a", ServerReading{OOM: 1})(r)
			p := &r.Pools[0]
			p.Spread, p.Servers[0].RestartedAt, p.Servers[1].EmptiedAt, p.Servers[2].Strays = &api.Spread{Anchor: "a"}, noon, noon, 2
		}},
		{"backup_without_quorum", backupWithout("safe")},
		{"store_unwritable", unwritable(1)},
		{"other_passwords", otherPasswords(true)},
		{"two_members_on_a_machine", onMachines("0=m1 1=m1 2=m2 redis-a-0=m3")},
		{"only_members_placed", onMachines("0=m1 1=m1 2=m2")},
		{"pool_in_trouble", inPool(func(p *api.PoolState) {
			p.Backups.Restores, p.Backups.Fall = []state.OpenRestore{{Began: noon}}, state.KeyFall{At: noon, From: 9, To: 1}
			p.Outsiders, p.Dissenters, p.MisplacedScripts = []api.Outsider{{}}, []api.Dissenter{{}}, []string{"abc"}
			p.Unfollowed, p.UnusedURLs, p.Recorded = "see ringmain status", []string{"a:1"}, []string{"a"}
			p.Trouble = "rerouting has ended; correct this, then restart Ringmain"
			p.Outlook = "the list will change when these members have the same nodes, too: x. Edit their files, then reload or restart them"
			p.UnfollowedAsks.Steps, p.TroubleAsks.Steps, p.OutlookAsks.Steps = advice.RunCommand, advice.RestartProxies, advice.EditNodes|advice.NamesNodes|advice.NamesFile
		})},
		{"leftovers", inPool(func(p *api.PoolState) { p.Leftovers = "30 of 100 sampled keys on a" })},
		{"unconfirmed", inPool(func(p *api.PoolState) {
			p.Unconfirmed, p.Outlook, p.OutlookAsks.Steps = true, "to accept that, run ringmain reload --force", advice.RunCommand
		})},
		{"no_servers", inPool(func(p *api.PoolState) { p.Retries, p.View.PermitSeconds, p.Servers = true, 0, nil })},
		{"read_replica_down", inPool(func(p *api.PoolState) { p.Servers[0].State, p.Servers[0].Replica = "down", true })},
		{"store_silent", inStore(func(f *api.FleetState) { f.StoreAnswers = false })},
		{"no_coordinator", inStore(func(f *api.FleetState) { f.Members[0].Coordinator = false })},
		{"node_in_trouble", inNode(func(n *api.Replication) { n.MinCopies, n.FailedOverAt, n.OneMachine, n.CannotSave = 3, noon, "m", true })},
		{"replica_stalls", inNode(func(n *api.Replication) { n.Replicas[0].Stalls = true })},
		{"rewrites", inPool(func(p *api.PoolState) {
			p.Servers[0].AppendOnlyFile = state.Condition{Code: state.NeedsRewrite}
			p.Servers[1].AppendOnlyFile = state.Condition{Code: state.RewritesFile, Progress: "1 of 9 keys"}
		})},
		{"replica_rewrite_fails", inNode(func(n *api.Replication) { n.Replicas[0].AppendOnlyFile.Code = state.RewriteFails })},
		{"neighbour_rewrite_fails", inPool(func(p *api.PoolState) {
			p.Servers[0].AppendOnlyFile = state.Condition{Code: state.NeedsRewrite, Cause: state.RewriteFails, Other: "a:7000"}
			p.Servers[1].AppendOnlyFile = p.Servers[0].AppendOnlyFile
		})},
		{"down_before_rewrite", all(serverDown(state.Condition{Code: state.RefusesConnections}), inPool(func(p *api.PoolState) { p.Servers[0].AppendOnlyFile.Code = state.NeedsRewrite }))},
		{"wrong_clock", inPool(func(p *api.PoolState) {
			p.WrongClocks = []api.WrongClock{{Address: p.Servers[0].Address, AheadSeconds: 600}}
		})},
		{"no_replica", inNode(func(n *api.Replication) { n.Copies, n.Replicas = 1, nil })},
		{"second_replica_out", inNode(func(n *api.Replication) { n.Replicas = append(n.Replicas, api.Replica{State: api.ReplicaOut}) })},
		{"second_replica_joins", inNode(func(n *api.Replication) { n.Replicas = append(n.Replicas, api.Replica{State: api.ReplicaJoining}) })},
		{"first_file_and_risks", inNode(func(n *api.Replication) {
			n.Unsaved, n.Condition = true, state.Condition{Code: state.FirstFileFails}
			n.Reason = advice.Clause(nodeA, n.Condition)
			for _, f := range riskFindings {
				n.Risks = append(n.Risks, api.Risk{Kind: string(f.kind), Role: state.RoleInFile, Text: state.RoleInFile.Danger()})
			}
		})},
	}
}

func troublesOfConditions() (list []scenario) {
	for _, code := range state.Codes() {
		for _, choice := range []string{"", chartAddress("b-0")} {
			c := state.Condition{Code: code, Address: chartAddress("b-0"), Other: chartAddress("a-0"), Choice: choice, Node: "a", Keys: 7, Detail: "d"}
			if code == state.NodeWaits || code == state.PossiblyStale {
				c.Cause = state.NoPrimary
			}
			name := string(code)
			if choice != "" {
				name += "+choice"
			}
			waits := inPool(func(p *api.PoolState) { p.Condition, p.Trouble = c, advice.PoolWaits(advice.Subject{Pool: "main"}, c) })
			list = append(list, scenario{"server/" + name, serverDown(c)}, scenario{"replica/" + name, replicaOut(c)}, scenario{"pool/" + name, waits})
			if choice == "" && strings.HasPrefix(advice.Clause(nodeA, c), "waits for ") {
				list = append(list, scenario{"move/" + name, withMove(move.Status{Phase: move.Securing, Note: advice.MoveWaits(c), Condition: c})})
			}
		}
	}
	return list
}

// namedRunbook matches a reference to the runbooks.
var namedRunbook = regexp.MustCompile(`[Ss]ee "([^"]+)" in docs/runbooks\.md\.`)

// runbookText returns a section of the runbooks without its subsections, or "".
func runbookText(t *testing.T, heading string) string {
	t.Helper()
	page, err := os.ReadFile("../../../docs/runbooks.md")
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(page), "# "+heading+"\n")
	text, _, _ = strings.Cut(text, "\n#")
	return text
}

func TestAdviceInTheChartNamesOnlyWhatItsOperatorCanDo(t *testing.T) {
	t.Parallel()
	anywhere := regexp.MustCompile(`systemctl|journalctl|sudo|\bapt\b|\bssh\b|SIG[A-Z]+|redis\.conf|generated|in the file|data folder|cpu\.stat|changes\.md|` +
		`on a member\b|ringmain (backup|restore)|_file\b|topology\.raft|%!|` + "`ringmain [a-z]")
	withServers := regexp.MustCompile(`CONFIG SET|configuration file|redis-cli -[hs]|start (an )?empty server|NEW_ADDRESS|replace that server|stop the other|Start it if`)
	// Some words are only right with the command or the values that they stand for.
	needs := []struct {
		words      *regexp.Regexp
		with       string
		forServers bool
	}{
		{regexp.MustCompile(` ringmain [a-z]`), "-- /ringmain COMMAND", false},
		{regexp.MustCompile(`[Rr]estart (Ringmain|this member)`), "rollout restart", false},
		{regexp.MustCompile(`(its|[Tt]he|their|'s) logs?\b`), " logs ", false},
		{regexp.MustCompile(`Edit their files`), "helm upgrade", false},
		{regexp.MustCompile(`SLOWLOG|SCRIPT KILL|BGSAVE|BGREWRITEAOF|FLUSHALL`), "redis-cli", true},
		{regexp.MustCompile(`maxclients|maxmemory|buffer-limit|replicaof|set it to`), "helm ", true},
	}
	seen := map[Kind]bool{KindHashSlots: true} // the chart has no Redis Cluster
	forMachines := regexp.MustCompile(`ssh|sudo|systemctl|vmstat`)
	for pod, setups := range map[string][]string{"ringmain-1": {"cache", "durable", "existing"}, "ringmain-followers-x": {"cache"}, "web-x": {"durable"}} {
		for _, setup := range setups {
			for _, trouble := range append(troubles(), previousPassword) {
				for _, f := range Diagnose(readingAt(0), readingAt(10, inChart(pod, setup), trouble)) {
					seen[f.Kind] = true
					wrong := anywhere.FindString(strings.ReplaceAll(f.Action, "`ringmain COMMAND`", ""))
					if setup != "existing" {
						wrong += withServers.FindString(f.Action)
					}
					for _, n := range needs {
						if !strings.Contains(f.Action, n.with) && (!n.forServers || setup != "existing") {
							wrong += n.words.FindString(f.Action)
						}
					}
					for _, named := range namedRunbook.FindAllStringSubmatch(f.Action, -1) {
						text := runbookText(t, named[1])
						if text == "" || !strings.Contains(f.Action, podsRunbook) && forMachines.MatchString(text) {
							wrong += named[0]
						}
					}
					if wrong != "" || strings.Count(f.Action, "`")%2 != 0 {
						t.Errorf("%s, %s, %s: %q in %s", pod, setup, f.Kind, wrong, f.Action)
					}
				}
			}
		}
	}
	for _, r := range allRows() {
		if !seen[r.kind] {
			t.Errorf("no trouble leads to the finding %s", r.kind)
		}
	}
}

func TestAdviceInOtherPodsNamesNeitherSystemdNorHelm(t *testing.T) {
	wrong := regexp.MustCompile(`systemctl|journalctl|sudo|helm|kubectl -n`)
	inPod := func(r *Reading) { r.Site = advice.Site{InPod: true} }
	for _, trouble := range troubles() {
		for _, f := range Diagnose(readingAt(0), readingAt(10, inChart("ringmain-1", "durable"), inPod, trouble)) {
			if wrong.MatchString(f.Action) {
				t.Errorf("%s: %s", f.Kind, f.Action)
			}
		}
	}
}

func TestChartsAdviceNamesPodsAndValues(t *testing.T) {
	const (
		kubectl = "`kubectl -n prod "
		upgrade = "`helm -n prod upgrade ringmain CHART --reuse-values --set "
		replica = "Replica ringmain-redis-b-0.ringmain-redis.prod.svc:6379 of node a "
		primary = "Node a (ringmain-redis-a-0.ringmain-redis.prod.svc:6379) "
	)
	wrongPassword := serverDown(state.Condition{Code: state.WrongPassword})
	for name, c := range map[string]struct {
		pod, setup      string
		trouble         func(*Reading)
		action, runbook string
	}{
		"dead replica": {"ringmain-1", "durable", replicaOut(state.Condition{Code: state.NoAnswer}), replica + "does not answer. " +
			"Kubernetes restarts it if it has stopped, and Ringmain attaches it again by itself. A new Pod first waits for DNS, by default for 35 s. If it stays out, see " +
			kubectl + "describe pod ringmain-redis-b-0` and " + kubectl + "logs ringmain-redis-b-0`. If its volume is lost, " +
			kubectl + "delete pvc/data-ringmain-redis-b-0 pod/ringmain-redis-b-0` gives it an empty one. " +
			`See "A node has one copy" in docs/runbooks.md. For its commands, see "In the Pods of the chart" in docs/runbooks.md.`,
			"docs/runbooks.md#a-node-has-one-copy"},
		"dead node": {"ringmain-1", "durable", serverDown(state.Condition{Code: state.NoAnswer}), primary + "does not answer. " +
			"Kubernetes restarts its Pod, and Ringmain then uses it again by itself. If it stays down, see " +
			kubectl + "describe pod ringmain-redis-a-0` and " + kubectl + "logs ringmain-redis-a-0`. " +
			"Only if the volumes of all its servers are lost for good, make sure that these servers are stopped. Then give up the node's keys: " +
			kubectl + "delete pvc/data-ringmain-redis-a-0 pod/ringmain-redis-a-0 pvc/data-ringmain-redis-b-0 pod/ringmain-redis-b-0`. " +
			`See "The Pod of a server is down" in docs/runbooks.md.`, "docs/runbooks.md#the-pod-of-a-server-is-down"},
		"dead member": {"ringmain-1", "cache", deadMember, "The store needs a majority. Kubernetes restarts Pod ringmain-2: if it stays down, see " +
			kubectl + "describe pod ringmain-2` and " + kubectl + "logs ringmain-2`. If its volume is lost, " +
			kubectl + "delete pvc/data-ringmain-2 pod/ringmain-2` gives it an empty one. Never restore that from a backup.", ""},
		"full memory": {"ringmain-1", "durable", reporting("a", ServerReading{OOM: 1}), "Run " + upgrade + "servers.maxmemory=SIZE`, " +
			"which replaces the Pods one by one. Keep `servers.volume.size` at four times that or more. Or add a node with " +
			upgrade + "servers.count=4`. Evictions would delete data. See docs/kubernetes.md#size-the-servers.", "docs/kubernetes.md#size-the-servers"},
		"full cache": {"web-x", "cache", withPolicy("allkeys-lru", 0, ServerReading{OOM: 1}), "Add a node with " + upgrade + "servers.count=4`. Or run " +
			upgrade + "servers.maxmemory=SIZE`. That restarts the servers, which empties the cache. " +
			"See docs/kubernetes.md#size-the-servers.", "docs/kubernetes.md#size-the-servers"},
		"full disk": {"ringmain-1", "durable", replicaOut(state.Condition{Code: state.CannotSave}), replica + "cannot save, so it refuses writes (MISCONF): see " +
			kubectl + "logs ringmain-redis-b-0`. If its volume is full, enlarge it with " + upgrade + "servers.volume.size=SIZE`. Then run " +
			kubectl + "exec ringmain-redis-b-0 -- sh -c 'REDISCLI_AUTH=$(cat /run/secrets/ringmain/redis-password || printenv PASSWORD) redis-cli BGREWRITEAOF'`. " +
			`See "A disk is full" in docs/runbooks.md.`, "docs/runbooks.md#a-disk-is-full"},
		"rejected password": {"ringmain-1", "durable", wrongPassword, primary + "refuses the proxy's login (wrong user or password). " +
			"Its Pod has started with another password than this proxy has. Put that one back as `redis-password` in the Secret: " +
			"Ringmain then uses it again by itself. To change it, see docs/kubernetes.md#change-passwords.", "docs/kubernetes.md#change-passwords"},
		"password of existing servers": {"ringmain-1", "existing", wrongPassword, "Node a (a:6379) refuses the proxy's login (wrong user or password). " +
			"Correct its account, `existingServers.username`, or `redis-password` in the Secret that `existingServers.passwordSecret` names: " +
			`Ringmain then uses it again by itself. See "A server is down" in docs/runbooks.md. ` +
			`For its commands, see "In the Pods of the chart" in docs/runbooks.md.`, "docs/runbooks.md#a-server-is-down"},
		"overdue backup": {"web-x", "durable", overdueBackup, "See why the job has failed, with " + kubectl + "get jobs` and " + kubectl + "logs job/JOB`, " +
			"and run it again with " + kubectl + "create job --from=cronjob/ringmain-backup NEW_JOB`. If there is no such CronJob, " +
			upgrade + "backup.enabled=true` adds it. If you want no regular backups, run " +
			kubectl + "exec statefulset/ringmain -- /ringmain dismiss backup_overdue --pool main --config /etc/ringmain/member.yaml`. " +
			"See docs/kubernetes.md#back-up-and-restore.", "docs/kubernetes.md#back-up-and-restore"},
	} {
		if f := Diagnose(readingAt(0), readingAt(10, inChart(c.pod, c.setup), c.trouble))[0]; f.Action != c.action || f.Runbook != c.runbook {
			t.Errorf("%s:\n got %s (%s)\nwant %s (%s)", name, f.Action, f.Runbook, c.action, c.runbook)
		}
	}
}

func TestChartGivesNoKeysUpWhileTheirServerMayReturn(t *testing.T) {
	for _, c := range []state.Condition{{Code: state.NoAnswer, MayReturn: true}, {Code: state.Loading}, {Code: state.WrongPassword}} {
		action := Diagnose(readingAt(0), readingAt(10, inChart("ringmain-1", "durable"), serverDown(c)))[0].Action
		if strings.Contains(action, "delete") || strings.Contains(action, "--force") {
			t.Errorf("%s: %s", c.Code, action)
		}
	}
}
