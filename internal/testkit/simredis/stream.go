package simredis

import (
	"bytes"
	"maps"
	"slices"
	"strconv"
	"time"
)

// The replication stream is not that of Redis. It is a sequence of batches, each with the effects of one command: the new value of
// a key, a deletion, a flush or a message. Batches and effects are arrays of strings.

// pending has the effects that are not in the stream yet.
type pending struct {
	effects [][]byte
	keys    []place // whose present values follow the effects
}

// propagates reports whether effects go into the stream. As in Redis, there is no stream until the first replica connects.
func (s *Server) propagates() bool { return s.backlog != nil && s.primary == "" }

// touch notes that the replicas need the value of a key.
func (s *Server) touch(p place) {
	if s.propagates() && !slices.Contains(s.pending.keys, p) {
		s.pending.keys = append(s.pending.keys, p)
	}
}

// emit notes an effect that is not about one key.
func (s *Server) emit(words ...string) {
	if s.propagates() {
		s.pending.effects = append(s.pending.effects, encodeWords(words...))
	}
}

// propagate appends the pending effects to the stream, as one batch.
func (s *Server) propagate() {
	effects := s.pending.effects
	for _, p := range s.pending.keys {
		effects = append(effects, encodeKey(p, s.dbs[p.db][p.key]))
	}
	s.pending = pending{}
	if len(effects) > 0 {
		s.feed(encode(effects))
	}
}

// feed appends a batch to the backlog, and sends it to the replicas.
func (s *Server) feed(batch []byte) {
	s.offset += int64(len(batch))
	s.backlog = append(s.backlog, batch...)
	s.backlog = s.backlog[max(0, len(s.backlog)-backlogSize):]
	for _, c := range s.clients {
		if c.replica != nil && c.replica.online {
			c.conn.Write(batch)
		}
	}
}

// encodeData returns a batch with all keys.
func (s *Server) encodeData() []byte {
	var effects [][]byte
	for db, keys := range s.dbs {
		for _, key := range slices.Sorted(maps.Keys(keys)) {
			effects = append(effects, encodeKey(place{db, key}, keys[key]))
		}
	}
	return encode(effects)
}

// encodeKey returns the effect that gives a key a value, or deletes it if v is nil.
func encodeKey(p place, v *value) []byte {
	db := strconv.Itoa(p.db)
	if v == nil {
		return encodeWords("del", db, p.key)
	}
	var expires []byte
	if !v.expires.IsZero() {
		expires = strconv.AppendInt(nil, v.expires.UnixNano(), 10)
	}
	words := [][]byte{[]byte(v.kind()), []byte(db), []byte(p.key), expires}
	words = append(words, v.list...)
	for _, field := range v.fields {
		words = append(words, field[0], field[1])
	}
	if v.kind() == "string" {
		words = append(words, v.text)
	}
	return encode(words)
}

// apply executes the effects of a batch on a replica.
func (s *Server) apply(effects [][]byte) {
	for _, effect := range effects {
		words, _, _ := readRequest(bytes.Clone(effect))
		switch kind := string(words[0]); kind {
		case "publish":
			s.publish(string(words[1]), string(words[2]))
		case "spublish":
			s.publishToShard(string(words[1]), string(words[2]))
		case "flush":
			s.flush(int(number(words[1])))
			s.invalidateAll(nil)
		case "del":
			s.Remove(int(number(words[1])), string(words[2]))
		default:
			p := place{int(number(words[1])), string(words[2])}
			if s.Linked() && s.skips(p.key) {
				continue
			}
			s.database(p.db)[p.key] = decodeValue(kind, words[3], words[4:])
			s.changed(nil, p)
		}
	}
}

func decodeValue(kind string, expires []byte, words [][]byte) *value {
	v := &value{}
	if len(expires) > 0 {
		v.expires = time.Unix(0, number(expires))
	}
	switch kind {
	case "string":
		v.text = slices.Clip(words[0])
	case "list":
		v.list = words
		v.isList = true
	default:
		for pair := range slices.Chunk(words, 2) {
			v.fields = append(v.fields, [2][]byte{pair[0], pair[1]})
		}
	}
	return v
}

// number parses a number that a model has sent.
func number(word []byte) int64 {
	n, _ := integer(word)
	return n
}

func encodeWords(words ...string) []byte {
	list := make([][]byte, len(words))
	for i, word := range words {
		list[i] = []byte(word)
	}
	return encode(list)
}

// encode returns an array of strings.
func encode(words [][]byte) []byte {
	size := 16
	for _, word := range words {
		size += len(word) + 16
	}
	b := append(make([]byte, 0, size), '*')
	b = strconv.AppendInt(b, int64(len(words)), 10)
	b = append(b, "\r\n"...)
	for _, word := range words {
		b = append(b, '$')
		b = strconv.AppendInt(b, int64(len(word)), 10)
		b = append(b, "\r\n"...)
		b = append(b, word...)
		b = append(b, "\r\n"...)
	}
	return b
}
