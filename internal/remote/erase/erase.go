// Package erase is the only place where Ringmain deletes clients' keys without a client's command. Each deletion names its
// Reason, which limits what it may delete, and in which kind of pool.
package erase

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Reason says why keys may be deleted. ARCHITECTURE.md lists the values.
type Reason string

const (
	// Outdated keys are on a server that was out of use or had lost their route, and clients may have used them elsewhere since.
	Outdated Reason = "Outdated"
	// Rerouted keys are in a refuge, and may have another place by now.
	Rerouted Reason = "Rerouted"
	// Leftover keys belong to another server in the layout in force.
	Leftover Reason = "Leftover"
	// Copied keys were written by a move that has not switched, so their givers still have them.
	Copied Reason = "Copied"
	// HandedOver keys are on the former servers of a pool that has moved to a Redis Cluster.
	HandedOver Reason = "HandedOver"
	// Rehomed keys are strays whose values their own servers have secured, after ringmain rehome --yes.
	Rehomed Reason = "Rehomed"
	// Cleaned keys were found by ringmain clean --yes.
	Cleaned Reason = "Cleaned"
	// AdoptedEmpty keys were given up with ringmain adopt --empty.
	AdoptedEmpty Reason = "AdoptedEmpty"
	// Replicated keys are on a server that becomes a replica. Its primary has all that clients were told of, or the operator has given
	// them up with ringmain failover --force.
	Replicated Reason = "Replicated"
)

// extent is how much a command deletes.
type extent string

const (
	namedKeys   extent = "keys"
	wholeRefuge extent = "a refuge"
	wholeServer extent = "all data of a server"
	byCopy      extent = "all data of a server for a copy of another's"
)

// allowance is what a Reason allows.
type allowance struct {
	extents []extent
	durable bool // it also holds in a durable pool
}

var allowances = map[Reason]allowance{
	Outdated:     {extents: []extent{namedKeys, wholeServer}},
	Rerouted:     {extents: []extent{wholeRefuge}},
	Leftover:     {extents: []extent{namedKeys}, durable: true},
	Copied:       {extents: []extent{namedKeys}, durable: true},
	HandedOver:   {extents: []extent{wholeServer}, durable: true},
	Rehomed:      {extents: []extent{namedKeys}, durable: true},
	Cleaned:      {extents: []extent{namedKeys}, durable: true},
	AdoptedEmpty: {extents: []extent{wholeServer}, durable: true},
	Replicated:   {extents: []extent{byCopy}, durable: true},
}

// Server is a database of a server on which keys are deleted. Its methods send one command and return the error of Send, or
// send nothing and return an error if the Reason does not allow the deletion.
type Server struct {
	// Durable is set if the pool may have the only copy of its keys.
	Durable bool
	// Send sends or queues a command. It may keep args.
	Send func(args ...string) error
}

// Command is the name of the command that Keys and Own send, for errors and checks of permissions.
const Command = "UNLINK"

// Keys deletes the given keys, of which there must be at least one.
func (s Server) Keys(why Reason, keys ...string) error {
	return s.erase(why, namedKeys, append([]string{Command}, keys...))
}

// All deletes the keys in all databases, including Ringmain's own.
func (s Server) All(why Reason) error {
	return s.erase(why, wholeServer, []string{"FLUSHALL", "ASYNC"})
}

// Replicate makes the server a replica, whose full copy deletes the keys in all databases.
func (s Server) Replicate(why Reason, host, port string) error {
	return s.erase(why, byCopy, []string{"REPLICAOF", host, port})
}

// Kept is what stays when a refuge is flushed.
type Kept struct {
	// MarkerKey is the key of the marker. Marker is its new value, or "" to keep the present one.
	MarkerKey, Marker string
	// Records has the keys of records. Refuge is the number of the database, and only needed with them.
	Records []string
	Refuge  int
}

// Refuge flushes the database, which must be a refuge.
func (s Server) Refuge(why Reason, kept Kept) error {
	command := []string{"EVAL", FlushRefuge, "1", kept.MarkerKey, kept.Marker}
	if len(kept.Records) > 0 {
		command = append(command, strconv.Itoa(kept.Refuge))
		command = append(command, kept.Records...)
	}
	return s.erase(why, wholeRefuge, command)
}

func (s Server) erase(why Reason, what extent, command []string) error {
	allowed := allowances[why]
	if !slices.Contains(allowed.extents, what) {
		return fmt.Errorf("%q is no reason to delete %s: report this as a bug", why, what)
	}
	if s.Durable && !allowed.durable {
		return fmt.Errorf("%q is no reason to delete %s in a durable pool: report this as a bug", why, what)
	}
	return s.Send(command...)
}

// OwnPrefix begins the names of Ringmain's own keys.
const OwnPrefix = "__ringmain:"

// Own deletes some of Ringmain's own keys, such as a marker. That needs no Reason.
func (s Server) Own(keys ...string) error {
	for _, key := range keys {
		if !strings.HasPrefix(key, OwnPrefix) {
			return fmt.Errorf("%q is not one of Ringmain's own keys: report this as a bug", key)
		}
	}
	return s.Send(append([]string{Command}, keys...)...)
}

// Flushes reports whether a command is from Server.All or Server.Refuge. These also delete a fleet's notice.
func Flushes(command []string) bool {
	return command[0] == "FLUSHALL" || command[0] == "EVAL" && command[1] == FlushRefuge
}

// FlushRefuge is the script that flushes a refuge, except for the marker. KEYS[1] is its key. If ARGV[1] is not empty,
// it is the new marker. The script flushes the refuge and writes the marker in one step, so the marker is never missing.
// If the marker were missing, a starting process would believe that the server belongs to another application.
//
// Further arguments are the number of the refuge, and the keys of records to keep. They wait in database 0 during the flush,
// or are lost if the account may not use MOVE.
const FlushRefuge = `local marker = ARGV[1]
if marker == '' then marker = redis.call('GET', KEYS[1]) end
for i = 3, #ARGV do redis.pcall('MOVE', ARGV[i], 0) end
local flushed = redis.pcall('FLUSHDB', 'ASYNC')
if #ARGV > 2 then
  redis.call('SELECT', 0)
  for i = 3, #ARGV do redis.pcall('MOVE', ARGV[i], ARGV[2]) end
  redis.call('SELECT', ARGV[2])
end
if flushed.err then return flushed end
if marker then redis.call('SET', KEYS[1], marker) end
return 1`
