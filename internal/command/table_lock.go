package command

// lockRows has the commands that only Ringmain has, sorted by name.
var lockRows = []Command{
	{Name: "ringmain", Arity: -2, Access: AccessRead, Policy: Refused, Reason: needSubcommand, Since: "0.1.0", Product: Own, Untested: true,
		Summary: "A container for commands about the proxy itself"},
	{Name: "ringmain.extend", Arity: 5, Flags: Write | Fast, Categories: CatString,
		Access: AccessWrite, Keys: oneKey(KeyRW | KeyAccess | KeyUpdate), Policy: QuorumKeys, Since: "0.1.0", Product: Own, Untested: true,
		Summary: "Sets the time to live of a lock that has the given token", Args: `key@0 token PX=milliseconds:int`},
	{Name: "ringmain.fence", Arity: 3, Flags: Write | Fast, Categories: CatString,
		Access: AccessWrite, Keys: oneKey(KeyRW | KeyAccess | KeyUpdate), Policy: QuorumKeys, Since: "0.1.0", Product: Own, Untested: true,
		Summary: "Returns the fencing number of a lock that has the given token", Args: `key@0 token`},
	{Name: "ringmain.lock", Arity: -5, Flags: Write | Blocking, Categories: CatString,
		Access: AccessWrite, Keys: oneKey(KeyRW | KeyAccess | KeyInsert), Policy: QuorumKeys, Slow: true, Since: "0.1.0", Product: Own, Untested: true,
		Summary: "Acquires a lock and returns its fencing number", Args: `key@0 token PX=milliseconds:int [WAIT=milliseconds:int]`},
	{Name: "ringmain.unlock", Arity: 3, Flags: Write | Fast, Categories: CatString,
		Access: AccessWrite, Keys: oneKey(KeyRW | KeyAccess | KeyDelete), Policy: QuorumKeys, Since: "0.1.0", Product: Own, Untested: true,
		Summary: "Releases a lock that has the given token", Args: `key@0 token`},
	{Name: "ringmain|explain", Arity: -3, Access: AccessRead, Policy: Local, Since: "0.2.0", Product: Own, Untested: true,
		Summary: "Explains which servers would execute a command now", Args: `command [arg*]`},
	{Name: "ringmain|help", Arity: 2, Flags: Loading | Stale, Access: AccessRead, Policy: Local, Since: "0.1.0", Product: Own, Untested: true,
		Summary: "Explains the subcommands of RINGMAIN"},
	{Name: "ringmain|hotkeys", Arity: -2, Flags: Admin, Access: AccessAdmin, Policy: AllLoops, Since: "0.2.0", Product: Own, Untested: true,
		Summary: "Lists the keys with the most commands, or the most bytes, in the last one to two minutes", Args: `[BYTES]`},
	{Name: "ringmain|locks", Arity: -2, Flags: Admin, Access: AccessAdmin, Policy: AllLoops, Since: "0.1.0", Product: Own, Untested: true,
		Summary: "Lists the locks that are held, all or those that match a pattern", Args: `[pattern:pattern]`},
	{Name: "ringmain|slowlog", Arity: -2, Flags: Admin | Loading | Stale, Access: AccessAdmin, Policy: Local, Since: "0.2.0", Product: Own, Untested: true,
		Summary: "Returns entries of the log of slow commands, with their servers and delays", Args: `[count:int]`},
}
