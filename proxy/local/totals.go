package local

import (
	"bytes"
	"cmp"
	"math"
	"strconv"

	"ringmain/internal/serverinfo"
	"ringmain/resp"
	"ringmain/router"
)

// Totals sums up the servers' replies to INFO. Only one goroutine may use it.
type Totals struct {
	// RefugeKeys is how many keys Ringmain itself has stored in each main refuge. Clients do not see these keys, so Totals does
	// not count them.
	RefugeKeys int64
	// Records is the same for each further refuge.
	Records int64
	// HomeKeys is the number of Ringmain's own keys in database 0 of the server that is added next.
	HomeKeys int64

	ownDatabase int // the only database that clients see, or 0, see NewTotals
	refuges     router.Refuges
	answering   int      // how many servers have answered
	missing     []string // names of servers that did not answer
	replicas    []int    // for each call of AddReplicas

	// sums, words and decimals have the combined value of each field in the replies, see addField.
	sums      map[string]int64
	words     map[string]string // "" if the servers have different words
	decimals  map[string]float64
	keyspaces map[int]*keyspace // the key is the number that clients use for the database
}

// keyspace has the totals of one database.
type keyspace struct {
	keys, expires int64
	ttl           float64 // the sum of avg_ttl × expires of all servers, in milliseconds
	// withExpiringFields has the number of keys with fields that expire. Redis and Valkey report this number under
	// different names, see expiringFieldCounts. The map has an entry for each name that at least one server has used.
	withExpiringFields map[string]int64
}

// expiringFieldCounts are the names under which servers report how many keys have fields that expire. Redis uses the first
// name, since version 7.4. Valkey uses the second one, since version 9.0.
var expiringFieldCounts = []string{"subexpiry", "keys_with_volatile_items"}

// NewTotals returns Totals without any server. own is the value of the pool's setting `database`. If it is not 0, clients
// see only this database, as database 0. Clients see the keys in a refuge as keys of its rerouted database, and do not see
// the databases above the refuges.
func NewTotals(own int, refuges router.Refuges) *Totals {
	return &Totals{RefugeKeys: 1, ownDatabase: own, refuges: refuges, sums: map[string]int64{}, words: map[string]string{}, decimals: map[string]float64{}, keyspaces: map[int]*keyspace{}}
}

// Add adds a server's reply to INFO. reply has the pieces of this reply. If the reply is nil or of the wrong type,
// the server counts as missing. usesRefuge says whether keys are served in the refuge of this server.
func (t *Totals) Add(server string, reply [][]byte, usesRefuge bool) {
	text, ok := resp.Bulk(bytes.Join(reply, nil))
	if !ok {
		t.missing = append(t.missing, server)
		return
	}
	t.answering++
	info := serverinfo.Info(text)
	for name, value := range info.Fields() {
		t.addField(name, value)
	}
	for database := range info.Databases() {
		t.addKeyspace(database, usesRefuge)
	}
}

// AddReplicas adds the reply to INFO from a server that can get the client's writes. WAIT returns the lowest number of all these servers,
// and so does connected_slaves. At most limit replicas count, none that still waits for its copy, and none if the reply is an error.
func (t *Totals) AddReplicas(reply [][]byte, limit int) {
	text, _ := resp.Bulk(bytes.Join(reply, nil))
	info := serverinfo.Info(text)
	n := int(min(info.Count("connected_slaves"), int64(math.MaxInt32)))
	for _, replica := range info.Replicas() {
		if !replica.Online || replica.IsTool() {
			n--
		}
	}
	t.replicas = append(t.replicas, max(0, min(n, limit)))
}

// agreed returns the value of a field if it is the same on all servers, and otherwise "mixed".
func (t *Totals) agreed(name string) string { return cmp.Or(t.words[name], "mixed") }

// maxDatabases limits the databases in the keyspace section.
const maxDatabases = 1 << 12

// addKeyspace adds a database from a server's reply.
func (t *Totals) addKeyspace(database serverinfo.Database, usesRefuge bool) {
	n := database.Number
	hidden := int64(0) // keys that clients do not see
	switch {
	case t.ownDatabase != 0 && n != t.ownDatabase:
		return
	case t.ownDatabase != 0:
		n = 0
	case n == 0:
		hidden = t.HomeKeys
	case t.refuges.Main == 0 || n < t.refuges.Lowest(): // clients see this database by its own number
	case n > t.refuges.Main || !usesRefuge:
		return
	case n < t.refuges.Main && database.Keys <= t.Records: // an empty database has no line
		return
	case n < t.refuges.Main:
		n, hidden = t.refuges.SeenAs(n), t.Records
	default: // clients see the keys in the main refuge as a part of database 0
		n, hidden = 0, t.RefugeKeys
	}
	if t.HomeKeys > 0 && n == 0 && database.Keys == hidden {
		return // an empty database has no line
	}
	k := t.keyspaces[n]
	if k == nil {
		if len(t.keyspaces) == maxDatabases {
			return
		}
		k = &keyspace{withExpiringFields: map[string]int64{}}
		t.keyspaces[n] = k
	}
	keys, _ := database.Figure("keys")
	expires, _ := database.Figure("expires")
	averageTTL, _ := database.Figure("avg_ttl")
	k.keys = addCounts(k.keys, max(0, keys-hidden))
	k.expires = addCounts(k.expires, expires)
	k.ttl += float64(averageTTL) * float64(expires)
	for _, name := range expiringFieldCounts {
		if n, found := database.Figure(name); found {
			k.withExpiringFields[name] = addCounts(k.withExpiringFields[name], n)
		}
	}
}

func (k *keyspace) averageTTL() int64 {
	if k.expires == 0 {
		return 0
	}
	return int64(min(k.ttl/float64(k.expires), math.MaxInt32*1000))
}

// parseCount parses a count. If it is invalid or negative, the result is 0.
func parseCount(s string) int64 {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || n < 0 {
		return 0
	}
	return n
}

// addCounts adds counts. If the sum overflows, the result is the largest possible number.
func addCounts(a, b int64) int64 {
	if b > math.MaxInt64-a {
		return math.MaxInt64
	}
	return a + b
}
