package simredis

import (
	"fmt"
	"strings"
)

// command is one entry of the command table. As in Redis, arity is the number of arguments, including the name. If
// arity is negative, -arity is the minimum number of arguments.
type command struct {
	name       string // with the subcommand: "client|id"
	arity      int
	beforeAuth bool // allowed before the login
	subscriber bool // allowed for a subscriber in RESP2
	loading    bool // allowed while the data is being loaded
	inMulti    bool // executed at once within MULTI, not queued
	noScript   bool // refused in scripts
	writes     bool // refused by replicas
	read       readKeys
	run        func(c *client, args [][]byte)
	sub        map[string]command // the subcommands, if it has any
}

// readKeys says which keys a command reads. The server needs them for clients with CLIENT TRACKING. If the command also
// writes, readKeys is noKeys.
type readKeys int

const (
	noKeys readKeys = iota
	firstKey
	allKeys
)

func (k command) takes(n int) bool {
	return n == k.arity || k.arity < 0 && n >= -k.arity
}

// reads returns the keys that a request reads. If the command also writes, it returns nil.
func (k command) reads(args [][]byte) [][]byte {
	switch k.read {
	case firstKey:
		return args[1:2]
	case allKeys:
		return args[1:]
	}
	return nil
}

// find returns the command that a request names, or an error.
func find(args [][]byte) (cmd command, fault string) {
	name := strings.ToLower(string(args[0]))
	cmd, known := commands[name]
	if !known {
		return cmd, unknownCommand(args)
	}
	cmd.name = name
	if cmd.sub != nil && len(args) > 1 {
		second := strings.ToLower(string(args[1]))
		if cmd, known = cmd.sub[second]; !known {
			return cmd, fmt.Sprintf("ERR unknown subcommand '%.128s'. Try %s HELP.", args[1], strings.ToUpper(name))
		}
		cmd.name = name + "|" + second
	}
	if !cmd.takes(len(args)) {
		return cmd, wrongArity(cmd.name)
	}
	return cmd, ""
}

// unknownCommand returns the error for a command that does not exist, with the same text as Redis.
func unknownCommand(args [][]byte) string {
	const most = 128
	var list strings.Builder
	for _, a := range args[1:] {
		if list.Len() >= most {
			break
		}
		fmt.Fprintf(&list, "'%.*s' ", most-list.Len(), a)
	}
	return fmt.Sprintf("ERR unknown command '%.*s', with args beginning with: %s", most, args[0], list.String())
}

func wrongArity(name string) string {
	return fmt.Sprintf("ERR wrong number of arguments for '%s' command", name)
}

// commands is the command table, by name in lower case.
var commands map[string]command

func init() { // not in the declaration, because the functions for scripts use the table themselves, and Go forbids such a cycle
	commands = map[string]command{
		"acl":          {arity: -2, sub: aclCommands},
		"append":       {arity: 3, writes: true, run: runAppend},
		"asking":       {arity: 1, run: runAsking},
		"auth":         {arity: -2, loading: true, beforeAuth: true, noScript: true, run: runAuth},
		"blmove":       {arity: 6, writes: true, noScript: true, run: runBLMove},
		"blpop":        {arity: -3, writes: true, noScript: true, run: blockingPop(left)},
		"brpop":        {arity: -3, writes: true, noScript: true, run: blockingPop(right)},
		"brpoplpush":   {arity: 4, writes: true, noScript: true, run: runBRPopLPush},
		"client":       {arity: -2, sub: clientCommands},
		"cluster":      {arity: -2, sub: clusterCommands},
		"config":       {arity: -2, sub: configCommands},
		"dbsize":       {arity: 1, run: runDBSize},
		"decr":         {arity: 2, writes: true, run: add(-1)},
		"decrby":       {arity: 3, writes: true, run: addArgument(-1)},
		"del":          {arity: -2, writes: true, run: runDel},
		"discard":      {arity: 1, loading: true, inMulti: true, noScript: true, run: runDiscard},
		"dump":         {arity: 2, read: firstKey, run: runDump},
		"echo":         {arity: 2, loading: true, run: runEcho},
		"eval":         {arity: -3, noScript: true, run: runEval},
		"evalsha":      {arity: -3, noScript: true, run: runEvalSHA},
		"exec":         {arity: 1, loading: true, inMulti: true, noScript: true, run: runExec},
		"exists":       {arity: -2, read: allKeys, run: runExists},
		"expire":       {arity: 3, writes: true, run: expire("expire")},
		"flushall":     {arity: -1, writes: true, run: runFlushAll},
		"flushdb":      {arity: -1, writes: true, run: runFlushDB},
		"get":          {arity: 2, read: firstKey, run: runGet},
		"getdel":       {arity: 2, writes: true, run: runGetDel},
		"getrange":     {arity: 4, read: firstKey, run: runGetRange},
		"getset":       {arity: 3, writes: true, run: runGetSet},
		"hdel":         {arity: -3, writes: true, run: runHDel},
		"hello":        {arity: -1, loading: true, beforeAuth: true, noScript: true, run: runHello},
		"hget":         {arity: 3, read: firstKey, run: runHGet},
		"hgetall":      {arity: 2, read: firstKey, run: runHGetAll},
		"hlen":         {arity: 2, read: firstKey, run: runHLen},
		"hmget":        {arity: -3, read: firstKey, run: runHMGet},
		"hscan":        {arity: -3, read: firstKey, run: runHScan},
		"hset":         {arity: -4, writes: true, run: runHSet},
		"hsetnx":       {arity: 4, writes: true, run: runHSetNX},
		"keys":         {arity: 2, run: runKeys},
		"incr":         {arity: 2, writes: true, run: add(1)},
		"incrby":       {arity: 3, writes: true, run: addArgument(1)},
		"info":         {arity: -1, loading: true, run: runInfo},
		"llen":         {arity: 2, read: firstKey, run: runLLen},
		"lmove":        {arity: 5, writes: true, run: runLMove},
		"lpop":         {arity: -2, writes: true, run: pop(left)},
		"lpush":        {arity: -3, writes: true, run: push(left)},
		"lrange":       {arity: 4, read: firstKey, run: runLRange},
		"memory":       {arity: -2, sub: map[string]command{"usage": {arity: -3, run: runMemoryUsage}}},
		"mget":         {arity: -2, read: allKeys, run: runMGet},
		"mset":         {arity: -3, writes: true, run: runMSet},
		"monitor":      {arity: 1, loading: true, run: runMonitor},
		"move":         {arity: 3, writes: true, run: runMove},
		"multi":        {arity: 1, loading: true, inMulti: true, noScript: true, run: runMulti},
		"persist":      {arity: 2, writes: true, run: runPersist},
		"pexpire":      {arity: 3, writes: true, run: expire("pexpire")},
		"pexpireat":    {arity: 3, writes: true, run: expire("pexpireat")},
		"ping":         {arity: -1, subscriber: true, run: runPing},
		"psetex":       {arity: 4, writes: true, run: setFor("psetex")},
		"psubscribe":   {arity: -2, loading: true, subscriber: true, noScript: true, run: subscribe(byPattern)},
		"psync":        {arity: -3, noScript: true, run: runPSync},
		"pttl":         {arity: 2, read: firstKey, run: ttl("pttl")},
		"publish":      {arity: 3, loading: true, run: runPublish},
		"pubsub":       {arity: -2, sub: pubsubCommands},
		"punsubscribe": {arity: -1, loading: true, subscriber: true, noScript: true, run: unsubscribe(byPattern)},
		"quit":         {arity: -1, loading: true, beforeAuth: true, subscriber: true, inMulti: true, noScript: true, run: runQuit},
		"randomkey":    {arity: 1, run: runRandomKey},
		"replconf":     {arity: -1, loading: true, noScript: true, run: runReplConf},
		"replicaof":    {arity: 3, noScript: true, run: runReplicaOf},
		"reset":        {arity: 1, loading: true, beforeAuth: true, subscriber: true, inMulti: true, noScript: true, run: runReset},
		"restore":      {arity: -4, writes: true, run: runRestore},
		"role":         {arity: 1, loading: true, noScript: true, run: runRole},
		"rpop":         {arity: -2, writes: true, run: pop(right)},
		"rpoplpush":    {arity: 3, writes: true, run: runRPopLPush},
		"rpush":        {arity: -3, writes: true, run: push(right)},
		"scan":         {arity: -2, run: runScan},
		"script":       {arity: -2, sub: scriptCommands},
		"select":       {arity: 2, loading: true, run: runSelect},
		"set":          {arity: -3, writes: true, run: runSet},
		"setex":        {arity: 4, writes: true, run: setFor("setex")},
		"setnx":        {arity: 3, writes: true, run: runSetNX},
		"setrange":     {arity: 4, writes: true, run: runSetRange},
		"spublish":     {arity: 3, loading: true, run: runSPublish},
		"ssubscribe":   {arity: -2, loading: true, subscriber: true, noScript: true, run: subscribe(byShard)},
		"strlen":       {arity: 2, read: firstKey, run: runStrLen},
		"subscribe":    {arity: -2, loading: true, subscriber: true, noScript: true, run: subscribe(byChannel)},
		"sunsubscribe": {arity: -1, loading: true, subscriber: true, noScript: true, run: unsubscribe(byShard)},
		"time":         {arity: 1, loading: true, run: runTime},
		"touch":        {arity: -2, read: allKeys, run: runExists},
		"ttl":          {arity: 2, read: firstKey, run: ttl("ttl")},
		"type":         {arity: 2, read: firstKey, run: runType},
		"unlink":       {arity: -2, writes: true, run: runDel},
		"unsubscribe":  {arity: -1, loading: true, subscriber: true, noScript: true, run: unsubscribe(byChannel)},
		"unwatch":      {arity: 1, loading: true, noScript: true, run: runUnwatch},
		"watch":        {arity: -2, loading: true, inMulti: true, noScript: true, run: runWatch},
	}
}

var pubsubCommands = map[string]command{
	"channels":      {arity: -2, loading: true, run: pubsubChannels(byChannel)},
	"numpat":        {arity: 2, loading: true, run: runPubSubNumPat},
	"numsub":        {arity: -2, loading: true, run: pubsubNumSub(byChannel)},
	"shardchannels": {arity: -2, loading: true, run: pubsubChannels(byShard)},
	"shardnumsub":   {arity: -2, loading: true, run: pubsubNumSub(byShard)},
}

var scriptCommands = map[string]command{
	"exists": {arity: -3, noScript: true, run: runScriptExists},
	"flush":  {arity: -2, noScript: true, run: runScriptFlush},
	"load":   {arity: 3, noScript: true, run: runScriptLoad},
}
