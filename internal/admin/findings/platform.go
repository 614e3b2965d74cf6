package findings

import (
	"fmt"

	"ringmain/internal/api"
	"ringmain/internal/state/advice"
)

// proxySteps has the advice that depends on what runs the proxies. Its methods return sentences, unless they say otherwise.
type proxySteps interface {
	unblock() string
	findCPU() string
	// raiseBuffers returns a clause.
	raiseBuffers() string
	retryReload() string
	// poolSetting names a setting of a pool.
	poolSetting(name string) string
	// previewSpread precedes a change of a pool's spread.
	previewSpread() string
	renewCertificate() string
	correctPassword() string
	correctCertificates() string

	// startMembers gets the names of the missing members as a phrase.
	startMembers(f *api.FleetState, missing string) string
	restoreStore(f *api.FleetState) string
	relieveStoreDisk() string

	repeatBackup() string
	// These name what makes a backup now, where that goes, what restores one, and what deletes old ones. command is the one for a shell.
	backup(command string) string
	backupPlace() string
	restore(command string) string
	pruner() string
}

// serverSteps has the advice that depends on what runs a pool's servers. With existingServers, the chart only runs the proxies.
type serverSteps interface {
	// comeback is for a dead server, and startReplica for a replica that is out without a sign of life.
	comeback(s api.ServerState) action
	startReplica(s api.ServerState, address string) action
	// addReplica and moveReplica return clauses. moveReplica takes a replica off its machine, and movePrimary a primary.
	addReplica(s api.ServerState) action
	moveReplica(s api.ServerState, address string) action
	movePrimary(s api.ServerState) string
	// raiseMemory gives room without a change to the pool's spread, and memoryPages refers to the manual.
	raiseMemory(s shortage) action
	memoryPages() action
	// evictByAge gives the servers of a cache the policy allkeys-lru.
	evictByAge() action
	// evictNothing gives the servers of a durable pool the policy noeviction.
	evictNothing() action
	mendSaving(s api.ServerState) action
	// keepData returns the beginning of a clause, which goes on with what else to do, or "".
	keepData() string
	useAppendOnlyFile() string
}

// stepsAt returns the proxySteps for a site.
func stepsAt(site advice.Site) proxySteps {
	switch {
	case site.InChart():
		return chartProxies{site}
	case site.InPod:
		return podProxies{}
	}
	return machineProxies{}
}

// machineProxies is for proxies on machines with a shell.
type machineProxies struct{}

func (machineProxies) unblock() string { return "Restart Ringmain." }

func (machineProxies) findCPU() string {
	return "Check this proxy's CPU limit (`nr_throttled` in `cpu.stat`), and its machine's load, swap and steal time."
}

func (machineProxies) raiseBuffers() string { return "raise `limits.memory`" }

func (machineProxies) retryReload() string {
	return "`ringmain reload` tries again, and prints the cause."
}

func (machineProxies) poolSetting(name string) string { return "the pool's `" + name + "`" }

func (machineProxies) previewSpread() string {
	return "Before the reload, `ringmain plan` shows what that costs."
}

func (machineProxies) renewCertificate() string {
	return "Replace its file, which needs no reload. In a generated set-up, renew it in the folder instead, and apply that."
}

func (machineProxies) correctPassword() string {
	return "Correct the password, give it to the servers, or name the earlier one as `previous_password_file`."
}

func (machineProxies) correctCertificates() string {
	return "Correct the files, or finish the renewal on the servers. `ringmain plan` prints the cause."
}

func (machineProxies) startMembers(_ *api.FleetState, missing string) string {
	return "Start " + missing + ": the store needs a majority. A member that has lost its disk starts with an empty data folder, never with a backup."
}

func (machineProxies) restoreStore(f *api.FleetState) string { return restoreStore(f) }

func (machineProxies) relieveStoreDisk() string {
	return "Look for what else writes to that disk, such as a server's files or a backup. Or give `topology.raft.data` a disk of its own."
}

func (machineProxies) repeatBackup() string {
	return "See why the job has failed, as with `sudo journalctl -u ringmain-backup` on a machine that makes backups, and run it again."
}

func (machineProxies) backup(command string) string  { return command }
func (machineProxies) backupPlace() string           { return "DIR" }
func (machineProxies) restore(command string) string { return command }
func (machineProxies) pruner() string                { return "`ringmain backup --keep`" }

// podProxies is for proxies in Pods of which nothing else is known.
type podProxies struct{ machineProxies }

func (podProxies) repeatBackup() string {
	return "See why the job has failed, as with `kubectl logs job/JOB`, and run it again."
}

// machineServers is for servers that the operator starts and configures.
type machineServers struct{ d *poolFindings }

func (m machineServers) comeback(s api.ServerState) action { return m.d.comeback(s) }

func (m machineServers) startReplica(s api.ServerState, address string) action {
	return m.d.replicaReplacement(s, address).between("Start it if it has stopped: Ringmain attaches it again by itself. If it stays dead, ", ".")
}

func (m machineServers) addReplica(s api.ServerState) action { return m.d.replicaReplacement(s, "") }

func (m machineServers) moveReplica(s api.ServerState, address string) action {
	return m.d.replicaReplacement(s, address)
}

func (m machineServers) movePrimary(s api.ServerState) string {
	return fmt.Sprintf("If it is the machine, run %s, and then replace that server, because replies also wait for a replica.",
		m.d.command("failover %s %s", m.d.Name, s.Node))
}

func (machineServers) raiseMemory(s shortage) action { return s.raise() }

func (m machineServers) memoryPages() action {
	runbook := m.d.runbook(rowOf(KindFull).runbook)
	if !m.d.Managed || m.d.site.InChart() { // the page is about generated machines
		return runbook
	}
	return join(say("More memory needs no restart (docs/machines.md#raise-the-memory)."), runbook)
}

func (machineServers) mendSaving(s api.ServerState) action {
	return say("Look for the cause in the log of " + serverName(s) + ", such as a full disk. " +
		"Then run `BGREWRITEAOF` there for an append-only file, and `BGSAVE` for snapshots. Do not restart it before that.")
}

func (machineServers) evictByAge() action {
	return say("Run `CONFIG SET maxmemory-policy allkeys-lru` on each server, and put that into its configuration file.").with(advice.UseServerCLI)
}

func (machineServers) evictNothing() action {
	return say("Run `CONFIG SET maxmemory-policy noeviction` on each server, and put that into its configuration file.").with(advice.UseServerCLI)
}

func (machineServers) keepData() string { return "let it save its data (`appendonly yes`), and " }

func (machineServers) useAppendOnlyFile() string {
	return "Give it an append-only file (`CONFIG SET appendonly yes`, also in its configuration file)."
}
