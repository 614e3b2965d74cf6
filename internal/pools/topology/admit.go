package topology

import (
	"cmp"
	"fmt"
	"strings"

	"ringmain/internal/pools/advice"
	"ringmain/internal/pools/remote"
	"ringmain/internal/pools/state"
	"ringmain/internal/serverinfo"
)

// The rules for the servers of a node with replicas. Each can become the primary or a replica, so the same hold for all.

const (
	// replicaUser begins the names of the accounts with which replicas log in on their primary. No saved password stays in use, so a
	// primary that has been restarted lets no replica copy its older data.
	replicaUser = "ringmain-replica-"
	// trialChannel stands for the channels on which proxies wait for replicas.
	trialChannel = "__ringmain:echo:trial"
	hostedAdvice = "If a provider runs it, leave replicas out, and use its primary endpoint as the address"
)

// Unfit returns why a server can be neither the primary nor a replica of a node with replicas, as a clause with advice. It returns ""
// if the server can, and an error if it does not answer. It changes nothing.
func Unfit(ask remote.Asker) (reason string, err error) {
	for _, rule := range []func(remote.Asker) (string, error){isOld, lacksCommand, isWatched, hasHarmfulSetting, followsByItself} {
		reason, err = rule(ask)
		if remote.IsRefusal(err) {
			return "refuses a command that a failover needs (" + err.Error() + "): see ringmain check --acl. " + hostedAdvice, nil
		}
		if reason != "" || err != nil {
			return reason, err
		}
	}
	return "", nil
}

func isOld(ask remote.Asker) (string, error) {
	text, err := ask.Text("INFO", "server")
	version := serverinfo.Info(text).Text("redis_version")
	if major, _, _ := strings.Cut(version, "."); len(major) == 1 && major < "7" {
		return "runs Redis " + version + ", and replicas need 7.0 or later: upgrade it", nil
	}
	return "", err
}

// failoverCommands has an example of each command that only nodes with replicas need.
var failoverCommands = [][]string{
	{"REPLICAOF", "NO", "ONE"},
	{"ACL", "SETUSER", replicaUser},
	{"ACL", "DELUSER", replicaUser},
	{"CONFIG", "SET", "masteruser", replicaUser},
	{"CLIENT", "KILL", "TYPE", "normal"},
	{"SPUBLISH", trialChannel, "0"},
	{"SSUBSCRIBE", trialChannel},
}

func lacksCommand(ask remote.Asker) (string, error) {
	user, err := ask.Text("ACL", "WHOAMI")
	if err != nil {
		return "", err
	}
	for _, command := range failoverCommands {
		answer, err := ask.Text(append([]string{"ACL", "DRYRUN", user}, command...)...)
		if remote.IsReplyError(err) && strings.Contains(err.Error(), "not found") {
			return "has no command " + command[0] + ", which a failover needs. " + hostedAdvice, nil
		}
		if err != nil {
			return "", err
		}
		if answer != "OK" {
			return fmt.Sprintf("forbids %s, which a failover needs (%.200s): see ringmain check --acl. %s", command[0], answer, hostedAdvice), nil
		}
	}
	return "", nil
}

func isWatched(ask remote.Asker) (string, error) {
	list, err := ask.Text("CLIENT", "LIST")
	if serverinfo.HasClient(list, "sentinel-") {
		return "is watched by a sentinel, which would fail over by itself: run SENTINEL REMOVE on all sentinels, or stop them", nil
	}
	return "", err
}

// harmfulSettings are the settings that would defeat a failover. problem is a clause about the server, with advice.
var harmfulSettings = []struct {
	name    string
	harms   func(value string) bool
	problem string
}{
	{ // a primary that dies during a full copy would leave a replica empty, with the ids of one in sync
		"repl-diskless-load", func(mode string) bool { return mode == "flushdb" || mode == "flush-before-load" },
		"deletes its data before it has a new copy (%s): set it to disabled or swapdb",
	},
	{
		"replica-serve-stale-data", func(serves string) bool { return serves == "no" },
		"would not answer when its primary has failed (%s): set it to yes, because Ringmain only reads from replicas in sync",
	},
	{
		"min-replicas-to-write", func(replicas string) bool { return replicas != "0" },
		"could not record a failover or the loss of a replica (%s): set it to 0, and use min_copies in its place",
	},
}

func hasHarmfulSetting(ask remote.Asker) (string, error) {
	for _, setting := range harmfulSettings {
		value, err := ask.Setting(setting.name)
		if err != nil {
			return "", err
		}
		if value != "" && setting.harms(value) {
			return fmt.Sprintf(setting.problem, setting.name+" "+value), nil
		}
	}
	return "", nil
}

// followsByItself finds a server whose file has a saved role with a login that is not Ringmain's.
func followsByItself(ask remote.Asker) (string, error) {
	p, err := readPast(ask)
	mayHaveIt := p.beganAsReplica() || p.isReplica && p.rewrites > 0
	if err != nil || p.file == "" || p.attached || !mayHaveIt {
		return "", err
	}
	return fmt.Sprintf("seems to have replicaof in its file %.200q, so a restart could overwrite it: run REPLICAOF NO ONE and "+
		"CONFIG REWRITE there, and Ringmain attaches it again. If --replicaof is among its arguments, remove that, too", p.file), nil
}

// mayOverwrite returns why a full copy from the primary must not replace the data of a server, or "". entry is the server's in the
// record. The copy deletes all keys there, so it needs a reason like any other deletion.
func (n *node) mayOverwrite(found, primary *replicationStatus, entry state.Replica) string {
	keys := advice.Counted(found.keys, "key")
	switch {
	case found.runID == primary.runID:
		return "is the primary itself, at another address: correct the address"
	case found.marker != nil && !n.owns(found.marker):
		return fmt.Sprintf("belongs to node %.64q of a pool with the servers %v: correct the address. FLUSHALL there deletes %s",
			found.marker.Node().Name, found.marker.Identity(), keys)
	case found.keys == 0, found.follows(primary):
		return ""
	case found.record() != nil && found.record().Term > n.record.Term:
		return "has the data of a later primary. " + n.choiceAdvice(found)
	case entry.Diverged && entry.Audit.Gap.IsProven():
		return fmt.Sprintf("%s, so it cannot take over, but may have writes that the primary has lost in a restart. "+
			"To keep the primary's data and rebuild the replica, run: %s", entry.Audit.Gap.Clause(), n.forceCommand(primary.address))
	case entry.Diverged, entry.New && found.marker != nil && !n.record.HasAllWritesOf(found.marker.RunID):
		return "may have writes that the primary has lost in a restart. " + n.choiceAdvice(found)
	}
	return found.foreignData(primary)
}

// foreignData returns a clause about a server with keys that nothing connects to a primary, or "".
func (s *replicationStatus) foreignData(primary *replicationStatus) string {
	hasOnlyItsWrites := s.position(primary.history) >= s.offset // otherwise, it has been promoted and written to
	if s.keys == 0 || s.marker != nil || hasOnlyItsWrites || primary.position(s.history) >= 0 {
		return ""
	}
	return "holds data that is not known to be this node's: use an empty server. FLUSHALL there deletes " + advice.Counted(s.keys, "key")
}

// ForeignData is the part of the rules for a full copy that needs no Controller. The results are those of Unfit.
func ForeignData(replica, primary remote.Asker) (reason string, err error) {
	found, own := examineServer(replica, ""), pollServer(primary, "")
	if err := cmp.Or(found.err, own.err); err != nil {
		return "", err
	}
	return found.foreignData(&own), nil
}

// choiceAdvice is for a server whose data may be better than the primary's.
func (n *node) choiceAdvice(found *replicationStatus) string {
	return fmt.Sprintf("To use its data in place of the primary's, run: %s. To delete its %s instead, run: %s",
		n.forceCommand(found.address), advice.Counted(found.keys, "key"), n.forceCommand(n.server().Address))
}

func (n *node) forceCommand(address string) string {
	return fmt.Sprintf("ringmain failover %s %s --to %s --force", n.c.set.Pool, n.server().Name, address)
}

// owns reports whether a marker was written to a server of this node.
func (n *node) owns(m *state.Marker) bool {
	c := n.c
	return m.Pool == c.set.Pool && m.Node().Overlaps(n.server().Listed) && !m.Identity().Differs(c.identity(), true, "")
}
