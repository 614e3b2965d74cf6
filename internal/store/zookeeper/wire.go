package zookeeper

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// message has data in Jute, ZooKeeper's encoding. Numbers are big-endian. Each text begins with its length.
type message []byte

func (m message) int(v int32) message      { return binary.BigEndian.AppendUint32(m, uint32(v)) }
func (m message) long(v int64) message     { return binary.BigEndian.AppendUint64(m, uint64(v)) }
func (m message) text(s string) message    { return append(m.int(int32(len(s))), s...) }
func (m message) add(more message) message { return append(m, more...) }

// frame returns the complete message with its length in front.
func (m message) frame() message { return message{}.int(int32(len(m))).add(m) }

func (m message) bool(v bool) message {
	if v {
		return append(m, 1)
	}
	return append(m, 0)
}

// operation is a request, or a part of a transaction.
type operation struct {
	code int32
	body message
}

// The codes of operations.
const (
	opCreate      = 1
	opDelete      = 2
	opGet         = 4
	opSet         = 5
	opChildren    = 12
	opCheck       = 13
	opTransaction = 14
	opLogin       = 100
	opEnd         = -11 // ends the session
	opFailed      = -1  // only in answers
)

// Operations with anyVersion do not depend on the version of the node.
const anyVersion = -1

func get(path string) operation {
	return operation{opGet, message{}.text(path).bool(false)}
}

func children(path string) operation {
	return operation{opChildren, message{}.text(path).bool(false)}
}

func set(path, text string, version int32) operation {
	return operation{opSet, message{}.text(path).text(text).int(version)}
}

func check(path string, version int32) operation {
	return operation{opCheck, message{}.text(path).int(version)}
}

func remove(path string) operation {
	return operation{opDelete, message{}.text(path).int(anyVersion)}
}

// create creates a node that outlives the session.
func create(path, text string, acl message) operation {
	return operation{opCreate, message{}.text(path).text(text).add(acl).int(0)}
}

// accessFor returns an ACL: the users with this scheme and id may do everything, and all others nothing.
func accessFor(scheme, id string) message {
	const all = 31
	return message{}.int(1).int(all).text(scheme).text(id)
}

// transaction returns a request that executes either all operations or none.
func transaction(operations ...operation) operation {
	var m message
	for _, o := range operations { // each one begins with its code, a flag for the end of the list, and an unused number
		m = m.int(o.code).bool(false).int(-1).add(o.body)
	}
	return operation{opTransaction, m.int(-1).bool(true).int(-1)}
}

// outcome is a result code of ZooKeeper. The codes below are about the nodes of a request. After any other code,
// Ringmain closes the connection.
type outcome int32

const (
	done       outcome = 0
	noNode     outcome = -101
	noAccess   outcome = -102
	badVersion outcome = -103
	nodeExists outcome = -110
	notEmpty   outcome = -111
	invalidACL outcome = -114
)

func (o outcome) String() string {
	switch o {
	case noNode:
		return "the node or its parent does not exist"
	case noAccess:
		return "its ACL does not allow this: check topology.zookeeper.auth"
	case invalidACL:
		return "the login is not accepted in an ACL"
	}
	return fmt.Sprintf("error %d", int32(o))
}

func (o outcome) concernsNodes() bool {
	switch o {
	case done, noNode, noAccess, badVersion, nodeExists, notEmpty, invalidACL:
		return true
	}
	return false
}

// answer is an answer of ZooKeeper. It has a method for each kind of value: take, int, text, texts and state. Each
// of them decodes the next value, and removes it from a.rest. If a.rest is too short, the method sets a.failed, and
// returns a zero value.
type answer struct {
	outcome
	rest   []byte
	failed bool
}

var errAnswer = errors.New("the answer is not in ZooKeeper's format")

func (a *answer) take(n int) []byte {
	if n < 0 || n > len(a.rest) {
		a.rest, a.failed = nil, true
		return nil
	}
	taken := a.rest[:n]
	a.rest = a.rest[n:]
	return taken
}

func (a *answer) int() int32 {
	if b := a.take(4); b != nil {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

func (a *answer) text() string {
	n := a.int()
	if n == -1 { // null
		return ""
	}
	return string(a.take(int(n)))
}

// texts decodes a list.
func (a *answer) texts() (list []string) {
	for n := a.int(); n > 0 && !a.failed; n-- {
		list = append(list, a.text())
	}
	return list
}

// stateSize is the length of the state of a node, in bytes.
const stateSize = 68

// state decodes the state of a node. created is the number of the transaction that created the node.
func (a *answer) state() (created int64, version int32) {
	b := a.take(stateSize)
	if b == nil {
		return 0, 0
	}
	// Between these two numbers are the number of the transaction that changed the node last, and two times.
	return int64(binary.BigEndian.Uint64(b)), int32(binary.BigEndian.Uint32(b[32:]))
}

// ofTransaction decodes the results of a transaction. It returns the first error, or the outcome done if there is
// no error.
func (a *answer) ofTransaction() outcome {
	for !a.failed {
		code := a.int()
		last := a.take(1)
		a.int()
		switch {
		case len(last) == 0 || last[0] != 0:
			return done
		case code == opFailed:
			if o := outcome(a.int()); o != done {
				return o
			}
		case code == opCreate:
			a.text()
		case code == opSet:
			a.take(stateSize)
		}
	}
	return done
}
