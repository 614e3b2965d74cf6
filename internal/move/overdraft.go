package move

// A server that was full when it was saved would refuse its last keys, because its buffers are not as they were. So a restore may
// exceed maxmemory by an *overdraft*, but only under the policy noeviction.

// pastLimit is a script that executes its arguments even on a full server. Unlike a raised maxmemory, it leaves nothing to undo.
const pastLimit = "#!lua flags=allow-oom\nreturn redis.pcall(unpack(ARGV))"

// maxUnpacked is a little less than the number of arguments that Lua can unpack.
const maxUnpacked = 7900

// mayOverdraw reports whether the server runs pastLimit for Ringmain's account. No reply may be pending.
func (p *party) mayOverdraw() bool {
	p.send("EVAL", pastLimit, "0", "TYPE", reserved+"absent")
	return p.next().text() == "none"
}

// grantOverdrafts gives the homes what the command has derived from the whole preview.
func (h *Homing) grantOverdrafts() {
	for _, t := range h.c.takers {
		if bytes := h.files[0].Overdrafts[t.Name]; bytes > 0 && t.mayOverdraw() {
			t.room.granted = bytes
		}
	}
}

// sendWrite is send for a command whose demand the room has taken. The script is slower, so it serves only in the last quarter.
func (p *party) sendWrite(args ...string) {
	if r := &p.room; r.overdraft > 0 && r.belowLimit() < r.limit/4 && len(args) <= maxUnpacked {
		args = append([]string{"EVAL", pastLimit, "0"}, args...)
	}
	p.send(args...)
}
