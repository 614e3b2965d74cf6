package replio

import (
	"slices"

	"ringmain/internal/remote"
	"ringmain/internal/replication/replset"
	"ringmain/resp"
)

// SharedSetting is a setting that clients can change through a proxy. The proxy then loads Script, whose digest is Digest, as a note
// that lasts as long as the value.
type SharedSetting struct{ Name, Script, Digest string }

// findSettings returns the names of those settings for which the primary has a note.
func findSettings(primary remote.Asker, all []SharedSetting) (noted []string, err error) {
	if len(all) == 0 {
		return nil, nil
	}
	command := []string{"SCRIPT", "EXISTS"}
	for _, setting := range all {
		command = append(command, setting.Digest)
	}
	reply, err := primary(command...)
	count, rest, _ := resp.Array(reply) // a server that refuses scripts has no notes
	for _, setting := range all[:min(count, len(all))] {
		var element []byte
		element, rest, _ = resp.Element(rest)
		if exists, _ := resp.Integer(element); exists == 1 {
			noted = append(noted, setting.Name)
		}
	}
	return noted, err
}

// shareSettings carries out the op, and returns the result of findSettings.
func shareSettings(replica, primary remote.Asker, all []SharedSetting, op replset.ShareSettings) (noted []string, err error) {
	if noted, err = findSettings(primary, all); err != nil {
		return nil, err
	}
	for _, setting := range all {
		isChanged := slices.Contains(noted, setting.Name) || slices.Contains(op.Known, setting.Name)
		if !isChanged || setting.Name == op.Except {
			continue
		}
		// In this order, a value that a proxy is just setting is not taken back.
		has, err := replica.Setting(setting.Name)
		if err != nil {
			return noted, err
		}
		wanted, err := primary.Setting(setting.Name)
		if err == nil && has != wanted {
			err = replica.Do("CONFIG", "SET", setting.Name, wanted)
		}
		if err == nil {
			err = replica.Do("SCRIPT", "LOAD", setting.Script)
		}
		if err != nil && !remote.IsReplyError(err) { // an older server can lack the setting
			return noted, err
		}
	}
	return noted, nil
}
