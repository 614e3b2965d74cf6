package command

// transactionsRows has the commands for transactions, sorted by name.
var transactionsRows = []Command{
	{Name: "discard", Arity: 1, Flags: NoScript | Loading | Stale | Fast | AllowBusy, Categories: CatTransaction,
		Access: AccessRead, Policy: Transaction, Since: "2.0.0",
		Summary: "Discards a transaction"},
	{Name: "exec", Arity: 1, Flags: NoScript | Loading | Stale | SkipSlowlog, Categories: CatTransaction,
		Access: AccessRead, Policy: Transaction, Since: "1.2.0",
		Summary: "Executes the commands of a transaction"},
	{Name: "multi", Arity: 1, Flags: NoScript | Loading | Stale | Fast | AllowBusy, Categories: CatTransaction,
		Access: AccessRead, Policy: Transaction, Since: "1.2.0",
		Summary: "Starts a transaction"},
	{Name: "unwatch", Arity: 1, Flags: NoScript | Loading | Stale | Fast | AllowBusy, Categories: CatTransaction,
		Access: AccessRead, Policy: Transaction, Since: "2.2.0",
		Summary: "Unwatches all keys"},
	{Name: "watch", Arity: -2, Flags: NoScript | Loading | Stale | Fast | AllowBusy, Categories: CatTransaction,
		Access: AccessRead, Keys: allKeys(KeyRO), Policy: Transaction, Since: "2.2.0",
		Summary: "Watches keys: if they change, the next transaction is not executed", Args: `key@0*`},
}
