package command

// ExecutedBy returns a text that says who executes the command: the proxy, one server, or several
// servers. If the command is not supported, it returns "".
func (c *Command) ExecutedBy() string { return executedBy[c.Policy] }

var executedBy = map[Policy]string{
	Forward:      "the server of the key",
	SameServer:   "the server that has all the keys, otherwise `CROSSSLOT`",
	AnyServer:    "any of the servers",
	SumInts:      "the servers of the keys; the numbers are added",
	MultiGet:     "the servers of the keys; the values keep the order of the keys",
	MultiSet:     "the servers of the keys",
	Local:        "the proxy",
	AllLoops:     "the proxy, for all its clients",
	Select:       "the proxy",
	Transaction:  "the proxy, and the server of the transaction's keys",
	Tracking:     "the proxy, and each server on a dedicated connection",
	Unblock:      "the proxy, and the server on which the other client waits",
	WaitReplicas: "the servers that the connection has written to; the smallest number is returned",
	PoolSum:      "all servers; the numbers are added",
	PoolArrays:   "all servers; the arrays are joined",
	PoolOK:       "all servers",
	PoolSame:     "all servers",
	ScriptLoad:   "all servers, and the proxy",
	ScriptExists: "all servers, and the proxy",
	ScriptFlush:  "all servers, and the proxy",
	ScriptKill:   "all servers",
	PoolRandom:   "all servers; each key has the same chance",
	PoolScan:     "one server after the other",
	PoolInfo:     "the proxy, with sums over all servers",
	PoolSave:     "all servers, of which none may be out",
	Subscribe:    "the proxy, which subscribes on all servers",
	Publish:      "one server, chosen by the channel; the proxy adds its own subscribers to the reply",
	PoolPubSub:   "all servers that are up, which know the subscriptions of all proxies",
	OnlyServer:   "the only server of the pool",
	QuorumKeys:   "the quorum that stores the key, if there is one (`locks` in the configuration)",
}
