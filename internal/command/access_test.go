package command

import "testing"

func TestWriteCommandsNeedWriteAccess(t *testing.T) {
	for i := range table {
		c := &table[i]
		mayWrite := c.Flags&Write != 0 || c.Flags&MayReplicate != 0 && c.Flags&ReadOnly == 0
		if c.Access == AccessRead && mayWrite {
			t.Errorf("%s can change data, but only needs read access", c.Name)
		}
		if c.Flags&Admin != 0 && c.Access != AccessAdmin {
			t.Errorf("%s is an admin command in Redis, but does not need admin access", c.Name)
		}
	}
}

func TestCommandsThatAffectOtherClientsNeedAdminAccess(t *testing.T) {
	for _, name := range []string{"flushall", "flushdb", "keys", "config|set", "config|get", "script|flush", "script|kill", "function|load",
		"function|delete", "function|flush", "function|restore", "function|kill", "monitor", "client|kill", "client|list", "client|pause",
		"swapdb", "debug", "shutdown", "replicaof", "module|load", "migrate", "slowlog|get", "acl|setuser", "ringmain|locks", "ringmain|counters"} {
		if c := row(name); c.Access != AccessAdmin {
			t.Errorf("%s only needs access level %v", name, c.Access)
		}
	}
}

func TestAccessLevelFitsWhatCommandDoes(t *testing.T) {
	for name, want := range map[string]Access{
		"publish": AccessWrite, "spublish": AccessWrite, "subscribe": AccessRead, "psubscribe": AccessRead, "ssubscribe": AccessRead,
		"eval": AccessWrite, "evalsha": AccessWrite, "fcall": AccessWrite, "eval_ro": AccessRead, "evalsha_ro": AccessRead, "fcall_ro": AccessRead,
		"xreadgroup": AccessWrite, "xread": AccessRead, "sort": AccessWrite, "sort_ro": AccessRead, "script|load": AccessWrite,
		"multi": AccessRead, "exec": AccessRead, "scan": AccessRead, "getex": AccessWrite,
		"ringmain.lock": AccessWrite, "ringmain.extend": AccessWrite, "ringmain.unlock": AccessWrite, "ringmain.fence": AccessWrite, "delex": AccessWrite, "delifeq": AccessWrite,
	} {
		if c := row(name); c.Access != want {
			t.Errorf("%s needs access level %v, want %v", name, c.Access, want)
		}
	}
}
