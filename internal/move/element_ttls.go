package move

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/servererr"
	"ringmain/resp"
)

// This file keeps the TTLs of single elements in a copy by type.

// elementTTLs has the commands for the TTLs in a type. keyword precedes their lists of elements.
type elementTTLs struct {
	read, write, keyword string
	// needs names the first releases that have them.
	needs string
}

// expiringKinds has the types whose elements can expire.
var expiringKinds = map[string]*elementTTLs{
	"hash": {"HPTTL", "HPEXPIREAT", "FIELDS", "Redis 7.4 or Valkey 9"},
	"set":  {"SPTTL", "SPEXPIREAT", "MEMBERS", "Redis 8.12"},
}

// question returns the command that reads the TTLs of some elements.
func (e *elementTTLs) question(key string, names ...string) []string {
	return append([]string{e.read, key, e.keyword, strconv.Itoa(len(names))}, names...)
}

// namesIn returns the fields or members that a command for a piece stores.
func namesIn(write []string) (names []string) {
	for element := range slices.Chunk(write[2:], wordsPerElement[write[0]]) {
		names = append(names, element[0])
	}
	return names
}

// askForElementTTLs queues the questions for the TTLs in the present pieces of keys that can have such, and returns these keys.
func askForElementTTLs(items []*item) []*item {
	items = slices.DeleteFunc(slices.Clone(items), func(it *item) bool {
		return expiringKinds[it.kind] == nil || len(it.writes) == 0 || it.from.noElementTTLs[it.kind]
	})
	for _, it := range items {
		it.askGiver(expiringKinds[it.kind].question(it.key, namesIn(it.writes[0])...)...)
	}
	return items
}

// addElementTTLs takes the replies to askForElementTTLs, and adds the commands for the TTLs. asked is as for party.deadline.
func addElementTTLs(items []*item, asked time.Duration) {
	for _, it := range items {
		p, e := it.from, expiringKinds[it.kind]
		r, names := p.next(), namesIn(it.writes[0])
		switch refusal := r.refusal(); {
		case strings.HasPrefix(refusal, "ERR") && resp.IsUnsupported(refusal):
			p.noElementTTLs[it.kind] = true
		case servererr.KindOf(refusal) == servererr.WrongType:
			it.gone = true
		default:
			p.check(e.read, r)
		}
		for i, ttl := range r.list() {
			if ms := ttl.number(); ms != -1 && i < len(names) { // -2: it has just expired
				it.expiring = true
				it.writes = append(it.writes, []string{e.write, it.name(), digits(it.to.deadline(ms-p.ttlExcess, asked)), e.keyword, "1", names[i]})
			}
		}
	}
}
