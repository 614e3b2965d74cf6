package session

import (
	"hash/crc32"
	"math/bits"
	"slices"
	"strings"

	"ringmain/internal/command"
	locks "ringmain/internal/consensus/lock/scripts"
	"ringmain/proxy/locate"
	"ringmain/proxy/scripts"
	"ringmain/resp"
)

// This file finds the keys that a cache must forget when a write to them ends without a server's reply.

// writtenKey is a key that a command changes, with the key_prefix.
type writtenKey struct {
	name    string
	isPlain bool // the command is a plain write
}

// triedLocks has checksums of the keys that a client's unanswered commands have used as locks. The EXPIRE behind a SETNX may meet another's
// lock, too.
type triedLocks map[uint32]struct{}

// maxTriedLocks limits triedLocks. A full set counts as having every key.
const maxTriedLocks = 256

func (t *triedLocks) add(key []byte) {
	if *t == nil {
		*t = triedLocks{}
	}
	if len(*t) < maxTriedLocks {
		(*t)[crc32.ChecksumIEEE(key)] = struct{}{}
	}
}

func (t triedLocks) has(key []byte) bool {
	_, ok := t[crc32.ChecksumIEEE(key)]
	return ok || len(t) == maxTriedLocks
}

// appendWritten appends the keys that a request changes, with prefix before each. It leaves out whatever may be a lock, which can be
// another client's.
func (s *Session) appendWritten(keys []writtenKey, cmd *command.Command, args [][]byte, prefix []byte) []writtenKey {
	if cmd == nil || !cmd.MayWrite() || !cmd.ArityOK(len(args)) {
		return keys
	}
	usesLock := s.usesLock(cmd, args)
	before := len(keys)
	_, isPlain := cmd.PlainWrite(args)
	positions := cmd.KeyPositions(args)
	for i, ok := positions.Next(); ok; i, ok = positions.Next() {
		key := slices.Concat(prefix, args[i])
		if locate.IsReserved(key) || s.IsQuorumKey(key) { // the whole command is refused, or is for a quorum
			return keys[:before]
		}
		switch {
		case usesLock:
			s.triedLocks.add(key)
		case positions.Writes() && !s.isLock(key) && !(strings.Contains(cmd.Name, "expire") && s.triedLocks.has(key)):
			keys = append(keys, writtenKey{string(key), isPlain})
		}
	}
	if positions.Invalid() {
		return keys[:before]
	}
	return keys
}

// writtenBy returns the keys that a kept command changes.
func (s *Session) writtenBy(k *keptRequest) (keys []writtenKey) {
	if len(k.text) > 0 {
		cmd, args := parseKept(k.text)
		return s.appendWritten(nil, cmd, args, s.keyPrefix())
	}
	if k.lost != nil {
		return plainlyWritten(k.lost.all)
	}
	return s.writtenByAll(k.summary)
}

// writtenByAll returns the keys that several requests change, which include the key_prefix.
func (s *Session) writtenByAll(requests []byte) (keys []writtenKey) {
	for request, rest, err := resp.Element(requests); err == nil; request, rest, err = resp.Element(rest) {
		cmd, args := parseKept(request)
		keys = s.appendWritten(keys, cmd, args, nil)
	}
	return keys
}

func plainlyWritten(list KeyList) (keys []writtenKey) {
	for !list.empty() {
		keys = append(keys, writtenKey{string(list.take()), true})
	}
	return keys
}

// summaryOf returns a request without its long values, or nil if even that is too large to be kept.
func summaryOf(args [][]byte) []byte {
	const maxArgument = 8 << 10
	short := slices.Clone(args)
	for i, arg := range short {
		if len(arg) > maxArgument {
			short[i] = nil
		}
	}
	if summary := resp.AppendCommand(nil, short...); len(summary) < maxKeptRequest {
		return summary
	}
	return nil
}

// keyPrefix returns the account's key_prefix, or nil. It only changes while no reply is pending.
func (s *Session) keyPrefix() []byte {
	if s.tenant == nil {
		return nil
	}
	return s.tenant.Prefix()
}

// isLock reports whether a key matches a pattern of locks, even one that leaves it to its pool.
func (s *Session) isLock(key []byte) bool {
	i := slices.IndexFunc(s.Loop.QuorumKeys, func(q QuorumKeys) bool { return q.Matches(key) })
	return i >= 0 && s.Loop.QuorumKeys[i].Kind == KindLock
}

// usesLock reports whether a command is one with which libraries take, extend or release a lock, whatever its key.
func (s *Session) usesLock(cmd *command.Command, args [][]byte) bool {
	switch cmd.Name {
	case "setnx", "msetnx", "delifeq":
		return true
	case "set":
		return slices.ContainsFunc(args[3:], func(arg []byte) bool { return command.IsWord(arg, "nx") || command.IsWord(arg, "ifeq") })
	case "delex":
		return len(args) > 2 && command.IsWord(args[2], "ifeq")
	}
	return s.lockScript(cmd, args) != nil
}

// isRelease reports whether a command with a valid number of arguments releases a lock. args include the key_prefix.
func (s *Session) isRelease(cmd *command.Command, args [][]byte) bool {
	switch cmd.Name {
	case "ringmain.unlock":
		return true
	case "delifeq", "delex":
		return s.usesLock(cmd, args)
	case "del", "unlink":
		return !slices.ContainsFunc(args[1:], func(key []byte) bool { return !s.isLock(key) })
	}
	entry := s.lockScript(cmd, args)
	return entry != nil && entry.Class == locks.Release
}

// lockScript describes the script that a command calls, or returns nil unless that is a lock library's.
func (s *Session) lockScript(cmd *command.Command, args [][]byte) (entry *locks.Entry) {
	switch {
	case scripts.ByText(cmd):
		entry, _ = locks.Recognise(string(args[1]))
	case scripts.ByDigest(cmd):
		entry, _ = locks.BySHA(string(args[1]))
		if known := s.Loop.Scripts.FindText(args[1]); entry == nil && known != nil {
			entry, _ = locks.Recognise(known.Body)
		}
	}
	return entry
}

// eachUnfinishedWrite calls f for each write to a cache that was executed, and lacks a server's reply.
func (s *Session) eachUnfinishedWrite(f func(*keptRequest)) {
	s.keepAll()
	for seq := range s.replies.unfinished {
		if k := s.replies.at(seq).kept; k != nil && k.cache && k.mayWrite {
			f(k)
		}
	}
	if s.outage != nil {
		for _, e := range s.outage.queue {
			if e.request != nil && e.request.cache && e.request.mayWrite {
				f(e.request)
			}
		}
	}
}

// unansweredKeys is writtenBy without the keys of a split write whose servers have executed their parts, or are about to.
func (s *Session) unansweredKeys(k *keptRequest) []writtenKey {
	keys := s.writtenBy(k)
	if bits.OnesCount64(k.servers) < 2 {
		return keys
	}
	isUnanswered := map[int32]bool{}
	for number, server := range s.Loop.Servers.Servers() {
		isUnanswered[int32(number)] = k.hasFailedAt(server) || k.failures == nil && (k.failure != "" || server.Down() || server.KeepsWaiting(0))
	}
	return slices.DeleteFunc(keys, func(key writtenKey) bool { return !isUnanswered[k.sentBy.Place([]byte(key.name)).Server] })
}

// oweWrite is called when a kept command ends without a server's reply.
func (s *Session) oweWrite(k *keptRequest) {
	if k.cache && k.mayWrite {
		s.owe(k.sentBy.Database, s.unansweredKeys(k))
	}
}

// oweRefused is called when the current command has got an error instead of being sent. tx and request are as in attempt.
func (s *Session) oweRefused(request []byte, tx Transaction) {
	var keys []writtenKey
	switch cmd, args := parseKept(request); {
	case request == nil:
		keys = slices.DeleteFunc(plainlyWritten(s.manyKeys.Keys()), func(key writtenKey) bool { return s.isLock([]byte(key.name)) })
	case tx == nil:
		keys = s.appendWritten(nil, cmd, args, s.keyPrefix())
	case cmd != nil && cmd.ID() == execID:
		keys = s.writtenByAll(tx.Requests())
	}
	s.owe(s.client.Database, keys)
}
