package replio

import (
	"strings"

	"ringmain/internal/peers"
	"ringmain/internal/remote"
	"ringmain/internal/replication/replset"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
)

// This file has the rules for the servers of a node with replicas. Each can become the primary or a replica, so the same hold for all.

// trialChannel stands for the channels on which proxies wait for replicas.
const trialChannel = "__ringmain:echo:trial"

// Unfit returns why a server can be neither the primary nor a replica of a node with replicas, or zero if it can. It returns an error
// if the server does not answer, and changes nothing.
func Unfit(ask remote.Asker) (state.Condition, error) {
	for _, rule := range []func(remote.Asker) (state.Condition, error){isOld, lacksCommand, isWatched, hasHarmfulSetting, followsByItself} {
		why, err := rule(ask)
		if remote.IsRefusal(err) {
			return state.Condition{Code: state.RefusesInspection, Detail: err.Error()}, nil
		}
		if !why.IsZero() || err != nil {
			return why, err
		}
	}
	return state.Condition{}, nil
}

func isOld(ask remote.Asker) (state.Condition, error) {
	text, err := ask.Text("INFO", "server")
	version := serverinfo.Info(text).Text("redis_version")
	if major, _, _ := strings.Cut(version, "."); len(major) == 1 && major < "7" {
		return state.Condition{Code: state.OldVersion, Detail: version}, nil
	}
	return state.Condition{}, err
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

func lacksCommand(ask remote.Asker) (state.Condition, error) {
	return lacksOneOf(ask, failoverCommands)
}

// lacksOneOf returns a condition if the server would refuse one of some commands.
func lacksOneOf(ask remote.Asker, commands [][]string) (state.Condition, error) {
	user, err := ask.Text("ACL", "WHOAMI")
	if err != nil {
		return state.Condition{}, err
	}
	for _, command := range commands {
		answer, err := ask.Text(append([]string{"ACL", "DRYRUN", user}, command...)...)
		if remote.IsReplyError(err) && strings.Contains(err.Error(), "not found") {
			return state.Condition{Code: state.LacksCommand, Name: command[0]}, nil
		}
		if err != nil {
			return state.Condition{}, err
		}
		if answer != "OK" {
			return state.Condition{Code: state.ForbidsCommand, Name: command[0], Detail: answer}, nil
		}
	}
	return state.Condition{}, nil
}

func isWatched(ask remote.Asker) (state.Condition, error) {
	list, err := ask.Text("CLIENT", "LIST")
	if peers.Has(list, func(id peers.Identity) bool { return id.Kind == peers.Sentinel }) {
		return state.Condition{Code: state.WatchedBySentinel}, nil
	}
	return state.Condition{}, err
}

// harmfulSettings are the settings that would defeat a failover.
var harmfulSettings = []struct {
	name  string
	harms func(value string) bool
	code  state.Code
}{
	// A primary that dies during a full copy would leave a replica empty, with the ids of one in sync.
	{"repl-diskless-load", func(mode string) bool { return mode == "flushdb" || mode == "flush-before-load" }, state.DeletesBeforeLoad},
	{"replica-serve-stale-data", func(serves string) bool { return serves == "no" }, state.HidesStaleData},
	{"min-replicas-to-write", func(replicas string) bool { return replicas != "0" }, state.NeedsOwnReplicas},
}

func hasHarmfulSetting(ask remote.Asker) (state.Condition, error) {
	for _, setting := range harmfulSettings {
		value, err := ask.Setting(setting.name)
		if err != nil {
			return state.Condition{}, err
		}
		if value != "" && setting.harms(value) {
			return state.Condition{Code: setting.code, Name: setting.name, Detail: value}, nil
		}
	}
	return state.Condition{}, nil
}

func followsByItself(ask remote.Asker) (state.Condition, error) {
	p, err := readPast(ask)
	if err != nil || !p.FollowsByItself() {
		return state.Condition{}, err
	}
	return state.Condition{Code: state.HasReplicaofInFile, Detail: p.File}, nil
}

func vet(replica, primary remote.Asker, op replset.Vet) (r replset.Result) {
	if r.Unfit, r.Err = Unfit(replica); !r.Unfit.IsZero() || r.Err != nil {
		return r
	}
	if r.Unfit, r.Err = Unfit(primary); !r.Unfit.IsZero() || r.Err != nil {
		r.Unfit.OfPrimary = !r.Unfit.IsZero()
		return r
	}
	if r.Traits, r.Err = readTraits(primary, op.Known); r.Err != nil || len(op.Own.MissingModules(r.Traits)) == 0 {
		return r
	}
	found := vetModules(primary, op, r.Traits)
	r.UsesModules, r.Search, r.Err = found.UsesModules, found.Search, found.Err
	return r
}
