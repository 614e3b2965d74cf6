package topology

import (
	"slices"

	"ringmain/internal/pools/remote"
	"ringmain/internal/pools/state"
	"ringmain/resp"
)

// SharedSetting is a setting that clients can change through a proxy. The proxy then loads Script, whose digest is Digest, as a note
// that lasts as long as the value.
type SharedSetting struct{ Name, Script, Digest string }

// shareSettings gives a replica the values that clients have set on the primary. Proxies only reach the replicas that are awaited then.
func (n *node) shareSettings(address string) error {
	changed, err := n.changedSettings()
	if err != nil {
		return err
	}
	onReplica, onPrimary := n.at(address), n.at(n.server().Address)
	for _, setting := range changed {
		// In this order, a value that a proxy is just setting is not taken back.
		has, err := onReplica.Setting(setting.Name)
		if err != nil {
			return err
		}
		wanted, err := onPrimary.Setting(setting.Name)
		if err == nil && has != wanted {
			err = onReplica.Do("CONFIG", "SET", setting.Name, wanted)
		}
		if err == nil {
			err = onReplica.Do("SCRIPT", "LOAD", setting.Script)
		}
		if err != nil && !remote.IsReplyError(err) { // an older server can lack the setting
			return err
		}
	}
	return nil
}

// changedSettings returns the settings that clients have changed, and adds those with a new note on the primary to the record.
func (n *node) changedSettings() (changed []SharedSetting, _ error) {
	var all []SharedSetting
	if shared := n.c.set.Copies.SharedSettings; shared != nil {
		all = shared()
	}
	if len(all) == 0 {
		return nil, nil
	}
	command := []string{"SCRIPT", "EXISTS"}
	for _, setting := range all {
		command = append(command, setting.Digest)
	}
	primary := n.server().Address
	reply, err := n.at(primary)(command...)
	count, rest, _ := resp.Array(reply) // a server that refuses scripts has no notes
	for _, setting := range all[:min(count, len(all))] {
		var element []byte
		element, rest, _ = resp.Element(rest)
		if exists, _ := resp.Integer(element); exists == 1 && !slices.Contains(n.record.Settings, setting.Name) {
			n.change(func(r *state.Replication) { r.Settings = append(r.Settings, setting.Name) })
			n.isUnstored = true
		}
		isSuspended := setting.Name == "maxmemory-policy" && n.record.Setup(primary).IsSuspended()
		if slices.Contains(n.record.Settings, setting.Name) && !isSuspended {
			changed = append(changed, setting)
		}
	}
	return changed, err
}
