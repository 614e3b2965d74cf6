package advice

import (
	"fmt"
	"net"
	"net/netip"
	"strings"

	"ringmain/internal/state"
)

// This file has the clauses about nodes with replicas. Each function returns "" for the codes of the others.

// forceCommand returns the command that makes the server at an address the primary, whatever writes it lacks.
func forceCommand(about Subject, address string) string {
	return about.command(fmt.Sprintf("failover %s %s --to %s --force", about.Pool, about.Node, address))
}

// rebuildCommand returns the command that replaces the data of the replica at an address by a copy of its primary's.
func rebuildCommand(about Subject, address string) string {
	return about.command(fmt.Sprintf("rebuild %s %s %s", about.Pool, about.Node, address))
}

// MendVolume returns a clause on how a server of the chart saves again. save is the server's command for that.
func MendVolume(site Site, pod, save string) string {
	return fmt.Sprintf("see %s. If its volume is full, enlarge it with %s. Then run %s",
		site.Kubectl("logs "+pod), site.Upgrade("servers.volume.size=SIZE"), site.Send(pod, save))
}

// mendDisk returns MendVolume for a server of the chart, and otherwise onMachine.
func mendDisk(about Subject, save, onMachine string) string {
	if pod := about.pod(); pod != "" {
		return MendVolume(about.Site, pod, save)
	}
	return onMachine
}

func ofPrimary(about Subject, c state.Condition) string {
	switch c.Code {
	case state.PrimaryLost:
		return "does not answer, and has lost its replica"
	case state.PrimaryDemoted:
		return "has been made a replica"
	case state.Superseded:
		return "has been replaced by the server at " + c.Address
	case state.SwitchingOver:
		return "gets another primary"
	case state.CannotSave:
		return "cannot save, so it refuses writes (MISCONF): " + mendDisk(about, "BGREWRITEAOF",
			"free its disk or mend what its log names, then run BGREWRITEAOF there for an append-only file, and BGSAVE for snapshots")
	}
	return ""
}

// TroubleOf returns the condition of the server that a node or an unconfirmed replica waits for.
func TroubleOf(c state.Condition) state.Condition {
	trouble := state.Condition{Code: c.Trouble, Detail: c.Detail, Progress: c.Progress}
	switch {
	case c.Trouble != "":
	case c.Detail != "": // stored by 0.5.0
		trouble.Code = state.RefusesCommand
	default:
		trouble.Code = state.NoAnswer
	}
	return trouble
}

// unconfirmed returns the clause about a replica that may have replaced the primary. subject says which server is missing.
func unconfirmed(about Subject, c state.Condition, subject string) string {
	text := subject + " may have replaced the primary, so commands wait"
	switch {
	case c.Trouble != "":
		return text
	case c.MayReturn:
		return text + ". Bring it back"
	}
	return text + ". Bring it back. If it is stopped and has not done so, run: " + forceCommand(about, c.Other)
}

// HasSavedRole is the clause about a server whose role state.SavedRole.IsCertain.
const HasSavedRole = "has a saved replicaof, so a restart could replace its data by an older copy"

// NewcomerWithSavedRole returns the clause with which such a server is refused. accept is the clause on accepting the risk.
func NewcomerWithSavedRole(accept string) string {
	return HasSavedRole + ": remove that from its file or its arguments, and restart it (empty if its primary has the data, otherwise with SHUTDOWN SAVE), or " + accept
}

func ofElection(about Subject, c state.Condition) string {
	var text string
	switch c.Code {
	case state.AwaitsServer:
		text = fmt.Sprintf("waits for its server at %s, which %s and may have the latest writes", c.Address, Clause(about, TroubleOf(c)))
	case state.UnprovenReplica:
		text = "has lost its primary, and cannot tell whether its replica had all writes"
	case state.NoPrimary:
		text = "has no server that is a primary"
	case state.PrimaryEmptied:
		text = "has lost the data of its primary, and its replica was not in sync"
	case state.PrimaryBehind:
		text = "has got its primary back with older data than a replica that cannot take over"
	case state.KeysElsewhere:
		text = fmt.Sprintf("has no keys at %s, but some at %s", c.Address, c.Other)
	case state.MixedNodes:
		text = fmt.Sprintf("has servers from different nodes or pools, at %s and %s: correct the addresses, then restart Ringmain",
			c.Address, c.Other)
	case state.NewWithSavedRole:
		text = "has a server at " + c.Address + " that " + NewcomerWithSavedRole(c.Detail)
	case state.HeirWithSavedRole:
		text = fmt.Sprintf("has lost its primary, and its replica at %s %s: bring the primary back and remove that setting, or %s", c.Address, HasSavedRole, c.Detail)
	default:
		return ""
	}
	if c.GapAt != "" {
		text += ". Its replica at " + c.GapAt + " " + c.Gap.Clause()
	}
	if c.Choice != "" {
		stop := "stop the other servers"
		if about.Site.ServerPod(c.Choice) != "" { // Kubernetes would start them again
			stop = "make sure that the other servers are stopped,"
		}
		text += fmt.Sprintf(". To lose nothing, bring back the server with the latest data. To accept lost writes and go on with the %s at %s, "+
			"%s and run: %s", Counted(c.Keys, "key"), c.Choice, stop, forceCommand(about, c.Choice))
	}
	return text
}

func ofDrop(about Subject, c state.Condition) string {
	switch c.Code {
	case state.NotAttached:
		return "is not attached yet"
	case state.PromotedByOther:
		return "has been promoted by somebody else"
	case state.FollowsFormer:
		return "still follows the former primary"
	case state.LinkLost:
		return "has lost its link to the primary"
	case state.Lagging:
		return "lags more than " + c.Detail + " behind"
	case state.CannotLoadCopy:
		return "needs a full copy that it cannot load"
	case state.CannotConnect:
		return cannotConnect(c)
	case state.AboutToStop:
		return "is about to stop: it has " + state.StopSetting + " " + state.StopValue
	case state.NeedsFullCopy:
		return c.Gap.Clause() + ", and needs a full copy"
	case state.LeavesNode:
		return "leaves the node"
	case state.EchoesMissing:
		return "does not confirm writes to the proxies: check that they can connect to it"
	case state.CopyFails:
		return "does not get to the end of its full copy: see its log, as for a full disk, and that of " + c.Address +
			", which may need a higher client-output-buffer-limit for replicas"
	case state.Rebuilt:
		return "is being rebuilt"
	case state.DropUnstored:
		cause, _, _ := strings.Cut(c.Detail, ". ") // Redis explains MISCONF at length
		return fmt.Sprintf("has failed, and commands wait for it, because its primary at %s cannot record that (%s). "+
			"Let the primary save again, or bring the replica back", c.Other, cause)
	case state.UnconfirmedSilent:
		return unconfirmed(about, c, Clause(about, TroubleOf(c))+", and")
	case state.UnconfirmedRestarted:
		return unconfirmed(about, c, "has been restarted, and the server at "+c.Address+" "+Clause(about, TroubleOf(c))+", which")
	}
	return ""
}

// cannotConnect returns the clause for state.CannotConnect.
func cannotConnect(c state.Condition) string {
	text := "cannot connect to the primary at " + c.Address
	host, port, _ := net.SplitHostPort(c.Address)
	ip, err := netip.ParseAddr(host)
	refused := "is refused"
	if err != nil {
		refused = "cannot resolve that name, or is refused"
	}
	var cause, fix string
	switch {
	case c.Name == "tls-replication" && c.Detail == "yes":
		cause, fix = "it uses TLS, unlike that port", "set tls-replication no on the node's servers"
	case c.Name == "tls-replication":
		cause, fix = "that port needs TLS", "set tls-replication yes on the node's servers"
	case c.Name == "bind":
		cause, fix = "the primary only listens on loopback (bind "+c.Detail+")", "add its machine's address to bind"
	case c.Name == "protected-mode":
		cause, fix = "the primary only accepts its own machine (protected-mode yes)", "give it a password, or set protected-mode no"
	case c.Cause == state.NoAnswer:
		cause, fix = "it gets no answer", "open port "+port+" between the servers"
		if err != nil {
			fix += ", for IPv4 and IPv6"
		} else if ip.Is6() {
			fix += ", for IPv6"
		}
	case c.Cause == state.RefusesConnections:
		cause, fix = "it "+refused+", or reaches another server there", "check the primary's bind, and the route and firewall between the servers"
	case c.Cause == state.WrongPassword:
		cause, fix = "the primary has lost its account", "let nothing else change the primary's accounts ringmain-replica-*"
	case c.Cause == state.TLSFails:
		cause, fix = "it fails the TLS handshake, or "+refused, "check that each server's tls-ca-cert-file covers the other's certificate, and the firewall"
	default:
		return text + ": see its log"
	}
	if c.OtherServers != "" {
		fix += ". It also tries " + c.OtherServers
	}
	return text + ", because " + cause + ": " + fix + ". Its log has the error"
}

func ofFirstFile(about Subject, c state.Condition) string {
	switch c.Code {
	case state.WritesFirstFile:
		return withProgress("is still writing its full copy to disk", c)
	case state.FirstFileFails:
		return "fails to write its full copy to disk: " +
			mendDisk(about, "BGREWRITEAOF", "free the disk, or mend what its log names, then run BGREWRITEAOF or BGSAVE there")
	}
	return ""
}

func ofRewrite(about Subject, c state.Condition) string {
	const failed = "has failed to write its append-only file"
	mend := mendDisk(about, "BGREWRITEAOF", "free as much of its disk as its data takes, or mend what its log names, then run BGREWRITEAOF there")
	switch {
	case c.Code == state.NeedsRewrite && c.Cause == state.SnapshotFails:
		return "fails to save snapshots, and may have failed to write its append-only file, too: " +
			mendDisk(about, "BGSAVE", "free its disk, or mend what its log names, then run BGSAVE there")
	case c.Code == state.NeedsRewrite && c.Cause == state.RewriteFails && about.pod() == "": // a Pod has no neighbours
		return "may have failed to write its append-only file, because " + c.Other + " on its machine has failed a rewrite. " +
			"Ringmain has it rewritten after that server. If they share no disk, run BGREWRITEAOF there now"
	case c.Code == state.NeedsRewrite:
		return failed + ", and has yet to rewrite it. If this lasts, " + mend
	case c.Code == state.RewritesFile:
		return withProgress(failed+", and is rewriting it", c)
	case c.Code == state.RewriteFails && c.Name != "" && about.pod() == "":
		return failed + ", and does not let Ringmain rewrite it: run BGREWRITEAOF there, and give Ringmain's account +bgrewriteaof"
	case c.Code == state.RewriteFails && c.Detail != "":
		return failed + ", and refuses Ringmain's request to rewrite it (" + c.Detail + "): " + mend
	case c.Code == state.RewriteFails:
		return "has failed to rewrite its append-only file: " + mend
	}
	return ""
}

// ServerCLI is the program on generated machines that runs redis-cli with the servers' password and TLS.
const ServerCLI = "ringmain-server-cli"

// dumpCommand returns how to save the keys of the server at an address.
func dumpCommand(site Site, address string) string {
	if pod := site.ServerPod(address); pod != "" {
		return site.Kubectl(redisCLI(pod, "--rdb -") + " >FILE")
	}
	server := "-s " + strings.TrimPrefix(address, "unix:")
	if host, port, err := net.SplitHostPort(address); err == nil && host != "unix" {
		server = "-h " + host + " -p " + port
	}
	if site.InPod {
		return "redis-cli " + server + " --rdb FILE"
	}
	return fmt.Sprintf("redis-cli %s --rdb FILE (on a generated machine: sudo %s %[1]s --rdb FILE)", server, ServerCLI)
}

func ofAttachment(about Subject, c state.Condition) string {
	keys := Counted(c.Keys, "key")
	restore := "ringmain restore FILE --pool " + about.Pool
	if about.Site.InChart() { // a proxy's container cannot load a file
		restore = "restore that file (" + ChartBackups + ")"
	}
	choice := fmt.Sprintf("If you need its %s, save them with %s, and add those that the pool lacks: %s. "+
		"Then replace them by a copy of the primary's: %s", keys, dumpCommand(about.Site, c.Address), restore, rebuildCommand(about, c.Address))
	switch c.Code {
	case state.AttachFailed:
		return "cannot be attached: " + c.Detail
	case state.SameAsPrimary:
		return "is the primary itself, at another address: correct the address"
	case state.OfOtherNode:
		return fmt.Sprintf("belongs to node %.64q of a pool with the servers %s: correct the address. FLUSHALL there deletes %s", c.Name, c.Detail, keys)
	case state.HasLaterTerm:
		return "has the data of a later primary. " + choice
	case state.Diverged:
		return "may have writes that the primary has lost in a restart. " + choice
	case state.DivergedWithGap:
		return c.Gap.Clause() + ", so it cannot take over, but may have writes that the primary has lost in a restart. " + choice
	case state.UnrelatedData:
		return "holds data that is not known to be this node's: use an empty server. FLUSHALL there deletes " + keys
	case state.GapAgain:
		return c.Gap.Clause() + " again, so its next full copy waits: see its log, and set it up like the primary"
	case state.IncompatibleCopy:
		if c.Gap != state.NoGap {
			return c.Gap.Clause() + ", and " + c.Detail
		}
		return c.Detail
	}
	return ""
}

func ofUnfit(_ Subject, c state.Condition) string {
	const hosted = "If a provider runs it, leave replicas out, and use its primary endpoint as the address"
	setting := c.Name + " " + c.Detail
	var text string
	switch c.Code {
	case state.OldVersion:
		text = "runs Redis " + c.Detail + ", and replicas need 7.0 or later: upgrade it"
	case state.RefusesInspection:
		text = "refuses a command that a failover needs (" + c.Detail + "): see ringmain check --acl. " + hosted
	case state.LacksCommand:
		text = "has no command " + c.Name + ", which a failover needs. " + hosted
	case state.ForbidsCommand:
		text = fmt.Sprintf("forbids %s, which a failover needs (%.200s): see ringmain check --acl. %s", c.Name, c.Detail, hosted)
	case state.WatchedBySentinel:
		text = "is watched by a sentinel, which would fail over by itself: run SENTINEL REMOVE on all sentinels, or stop them"
	case state.DeletesBeforeLoad:
		text = "deletes its data before it has a new copy (" + setting + "): set it to disabled or swapdb"
	case state.HidesStaleData:
		text = "would not answer when its primary has failed (" + setting + "): set it to yes, because Ringmain only reads from replicas in sync"
	case state.NeedsOwnReplicas:
		text = "could not record a failover or the loss of a replica (" + setting + "): set it to 0, and use min_copies in its place"
	case state.HasReplicaofInFile:
		text = fmt.Sprintf("seems to have replicaof in its file %.200q, so a restart could overwrite it: run REPLICAOF NO ONE and "+
			"CONFIG REWRITE there, and Ringmain attaches it again. If --replicaof is among its arguments, remove that, too", c.Detail)
	}
	if text != "" && c.OfPrimary {
		return "cannot be attached, because its primary " + text
	}
	return text
}
