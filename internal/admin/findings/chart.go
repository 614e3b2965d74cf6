package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/state/advice"
	"ringmain/internal/wording"
)

// This file has the advice for the Pods of the Helm chart. It repeats names from deploy/helm/ringmain.

// inspect returns the commands that say why a Pod does not work.
func inspect(site advice.Site, pod string) string {
	return site.Kubectl("describe pod "+pod) + " and " + site.Kubectl("logs "+pod)
}

// renewVolumes returns the command after which Pods of a StatefulSet start with empty volumes.
func renewVolumes(site advice.Site, pods ...string) string {
	args := "delete"
	for _, pod := range pods {
		args += " pvc/data-" + pod + " pod/" + pod
	}
	return site.Kubectl(args)
}

// chartProxies is for the chart's members, followers and sidecars.
type chartProxies struct{ site advice.Site }

func (c chartProxies) unblock() string {
	return "Kubernetes restarts this container once its liveness probe fails: see " + c.site.Kubectl("describe pod "+c.site.Pod()) + "."
}

// raise returns a clause on how this proxy gets more of a resource. amount is a placeholder.
func (c chartProxies) raise(resource, amount string) string {
	if c.site.IsSidecar() {
		return "raise `resources.limits." + resource + "` of this container in the application's manifest"
	}
	values := "followers"
	if c.site.IsMember() {
		values = "members"
	}
	return "run " + c.site.Upgrade(values+".resources.limits."+resource+"="+amount)
}

func (c chartProxies) findCPU() string {
	return "If its CPU limit throttles it, " + c.raise("cpu", "CORES") + ". Otherwise, check the load of its machine, which " +
		c.site.Kubectl("get pod "+c.site.Pod()+" -o wide") + " names."
}

func (c chartProxies) raiseBuffers() string {
	return c.raise("memory", "SIZE") + ": the buffers get half of that, unless `config.limits.memory` is set"
}

func (c chartProxies) retryReload() string {
	return c.site.Command("reload") + " tries again, and prints the cause. The configuration comes from the chart's values: correct them with `helm upgrade`."
}

func (chartProxies) poolSetting(name string) string { return "the chart's value `pool." + name + "`" }

func (c chartProxies) previewSpread() string {
	return "Before the upgrade, " + c.site.Command("plan") + " shows which keys are used together."
}

func (chartProxies) renewCertificate() string {
	return "Replace it in the Secret that `tls.existingSecret`, `existingServers.caSecret` or `existingServers.certificateSecret` names, which needs no restart."
}

func (chartProxies) correctPassword() string {
	return "Correct `redis-password` in the Secret, or give it to the servers. Delete no proxy's Pod until then. See " + advice.ChartPasswords + "."
}

func (c chartProxies) correctCertificates() string {
	return "Correct the Secrets that `existingServers` names, or finish the renewal on the servers. " + c.site.Command("plan") + " prints the cause."
}

func (c chartProxies) startMembers(f *api.FleetState, _ string) string {
	missing := slices.DeleteFunc(c.site.Members(), func(pod string) bool {
		return slices.ContainsFunc(f.Members, func(m api.Member) bool {
			return strings.HasPrefix(m.Name, pod+"/") && m.State == api.MemberLive // see fleet.MemberName
		})
	})
	if len(missing) != 1 { // with more, empty volumes could lose the store
		return "The store needs a majority. " + c.site.ListPods("member") + " shows which Pods do not run."
	}
	return fmt.Sprintf("The store needs a majority. Kubernetes restarts Pod %s: if it stays down, see %s. "+
		"If its volume is lost, %s gives it an empty one. Never restore that from a backup.", missing[0], inspect(c.site, missing[0]), renewVolumes(c.site, missing[0]))
}

func (c chartProxies) restoreStore(*api.FleetState) string {
	scale := "scale statefulset/" + c.site.Name() + " --replicas="
	return fmt.Sprintf("At least 2 of its 3 members must run and reach each other: see %s. If that many have lost their volumes, "+
		"stop all members with %s, run %s, and start them with %s.%s", c.site.ListPods("member"),
		c.site.Kubectl(scale+"0"), c.site.Kubectl("delete pvc data-"+strings.Join(c.site.Members(), " data-")), c.site.Kubectl(scale+"3"), storeLosesNoKey)
}

func (c chartProxies) relieveStoreDisk() string {
	return "Look for what else uses the storage behind that member's volume, such as a server or a backup. " + c.site.ListPods("member") + " names its machine."
}

func (c chartProxies) repeatBackup() string {
	return fmt.Sprintf("See why the job has failed, with %s and %s, and run it again with %s. If there is no such CronJob, %s adds it.",
		c.site.Kubectl("get jobs"), c.site.Kubectl("logs job/JOB"), c.backup(""), c.site.Upgrade("backup.enabled=true"))
}

func (c chartProxies) backup(string) string {
	return c.site.Kubectl("create job --from=cronjob/" + c.cronJob() + " NEW_JOB")
}

// cronJob returns the name of the backups' CronJob, which Kubernetes limits to 52 characters.
func (c chartProxies) cronJob() string {
	if name := c.site.Name() + "-backup"; len(name) <= 52 {
		return name
	}
	return c.site.Name() + "-b"
}

func (chartProxies) backupPlace() string { return "that backup" }

// restore names no command, because a proxy's container has neither the files nor a server to load them.
func (chartProxies) restore(string) string { return "a restore" }

func (c chartProxies) pruner() string { return "The CronJob " + c.cronJob() }

// chartServers is for the servers that the chart runs.
type chartServers struct {
	site advice.Site
	d    *poolFindings
}

// pod is ServerPod, with a placeholder for a server that somebody has added by hand.
func (c chartServers) pod(address string) string {
	return cmp.Or(c.site.ServerPod(address), "POD")
}

func (c chartServers) comeback(s api.ServerState) action {
	text := "Kubernetes restarts its Pod, and Ringmain then uses it again by itself. If it stays down, see " + inspect(c.site, c.pod(s.Address)) + ". "
	switch {
	case c.d.Setup != api.SetupDurable: // it has no volume
	case c.d.anyMayReturn():
		text += "If it runs, try " + c.site.Command("check --servers") + ". "
	default:
		var pods []string
		for _, address := range s.Addresses() {
			pods = append(pods, c.pod(address))
		}
		text += "Only if the volumes of all its servers are lost for good, make sure that these servers are stopped. Then give up the node's keys: " +
			renewVolumes(c.site, pods...) + ". "
	}
	return see(section(serverPodRunbook)).between(text, "").with(advice.ShowsLogCommand)
}

func (c chartServers) startReplica(_ api.ServerState, address string) action {
	pod := c.pod(address)
	return say("Kubernetes restarts it if it has stopped, and Ringmain attaches it again by itself. A new Pod first waits for DNS, by default for 35 s. If it stays out, see " + inspect(c.site, pod) +
		". If its volume is lost, " + renewVolumes(c.site, pod) + " gives it an empty one.").with(advice.ShowsLogCommand)
}

func (c chartServers) addReplica(s api.ServerState) action {
	if s.Replication.MinCopies > 2 {
		return say("the chart has only two servers for each node, so run " + c.site.Upgrade("pool.min_copies=2") + " instead")
	}
	return say("run " + c.d.command("servers %s replicas %s ADDRESS --yes", c.d.Name, s.Node) + " with the address of its other Pod")
}

func (c chartServers) moveReplica(_ api.ServerState, address string) action {
	return say("run `kubectl cordon MACHINE`, and move the Pod with " + c.site.Kubectl("delete pod "+c.pod(address)))
}

func (c chartServers) movePrimary(s api.ServerState) string {
	return "If it is the machine, " + c.moveReplica(s, s.Address).text + ": its server first hands its role over."
}

func (c chartServers) raiseMemory(s shortage) action {
	addNode := c.site.Upgrade(fmt.Sprint("servers.count=", countNodes(s.pool.Servers)+1))
	raise := c.site.Upgrade("servers.maxmemory=SIZE")
	if s.pool.Setup == api.SetupDurable {
		text := "Run " + raise + ", which replaces the Pods one by one. Keep `servers.volume.size` at four times that or more. "
		if !s.onlyAnchor {
			text += "Or add a node with " + addNode + ". "
		}
		return say(text + "Evictions would delete data.")
	}
	text := "Add a node with " + addNode + ". Or run "
	if s.onlyAnchor {
		text = "Run "
	}
	text += raise
	if !s.usage.EvictsAnyKey() {
		text += ", or let the servers evict: take `--maxmemory-policy` out of `servers.args`"
	}
	return say(text + ". That restarts the servers, which empties the cache.")
}

func (c chartServers) memoryPages() action { return c.d.runbook(rowOf(KindFull).runbook) }

func (c chartServers) mendSaving(s api.ServerState) action {
	return say(wording.Sentence(advice.MendVolume(c.site, c.pod(s.Address), "BGREWRITEAOF"))).with(advice.MendVolumeSteps)
}

func (chartServers) evictByAge() action {
	return say("To get `allkeys-lru`, take `--maxmemory-policy` out of `servers.args`, with `helm upgrade`. That restarts the servers, which empties the cache.")
}

func (chartServers) evictNothing() action {
	return say("To get `noeviction`, take `--maxmemory-policy` out of `servers.args`, with `helm upgrade`.")
}

func (chartServers) keepData() string { return "" }

func (chartServers) useAppendOnlyFile() string {
	return "Give it an append-only file: take `--appendonly` out of `servers.args`, with `helm upgrade`."
}

// chartRunsServers is false outside the chart, and with existingServers.
func chartRunsServers(site advice.Site, p api.PoolState) bool {
	return slices.ContainsFunc(p.Servers, func(s api.ServerState) bool { return site.ServerPod(s.Address) != "" })
}
