package topology

import "testing"

// Whatever a server says, a replica continues no process, and a primary only its own or one that confirms it.
func FuzzReadProcess(f *testing.F) {
	f.Add("run_id:b\r\nrole:master\r\nmaster_replid:2\r\nmaster_replid2:1\r\nsecond_repl_offset:15\r\n")
	f.Add("run_id:a\r\nrole:slave\r\nmaster_replid2:0000\r\nsecond_repl_offset:-1\r\n")
	f.Fuzz(func(t *testing.T, info string) {
		p := ReadProcess(info)
		if got := p.Continues("a", func() Process { return Process{} }); got != (p.RunID == "a" && !p.Replica) {
			t.Errorf("%+v continues a: %v", p, got)
		}
	})
}
