package demo

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// key is what the one client of a key knows about it. Each write stores the next version, from 1 on, and 0 stands for no value.
type key struct {
	name string
	// The key must have a version from known to sent. These differ after a write without a reply, which may have been executed.
	known, sent int
}

// value has the key's name, so that a reply for another key is noticed.
func (k *key) value(version int) string { return k.name + " version " + strconv.Itoa(version) }

// nextValue returns the value for a write that is about to be sent.
func (k *key) nextValue() string {
	k.sent++
	return k.value(k.sent)
}

// acknowledge notes that the latest write has succeeded.
func (k *key) acknowledge() { k.known = k.sent }

// finding is what a read shows.
type finding int

const (
	correct    finding = iota
	lostWrite          // the key is missing, or has an earlier value
	wrongReply         // a value that nobody has written to this key
)

// check judges the reply to a read, which is a string, or nil for a missing key. It reports each loss once.
func (k *key) check(reply any) finding {
	version := 0
	if reply != nil {
		text, _ := reply.(string)
		version, _ = strconv.Atoi(text[strings.LastIndexByte(text, ' ')+1:])
		if version < 1 || version > k.sent || text != k.value(version) {
			return wrongReply
		}
	}
	before := k.known
	k.known = version
	if version < before {
		return lostWrite
	}
	return correct
}

// counts is what the clients have seen.
type counts struct {
	writes       int64 // acknowledged ones, including the first of each key
	lost, wrong  int64
	refused      int64 // commands that got an error reply
	unanswered   int64 // commands that ended without a reply
	swept        int64 // keys in the final reading
	longestPause time.Duration
	example      string // the first key with a lost write or a wrong reply
}

func (c *counts) note(k *key, f finding) {
	switch f {
	case correct:
		return
	case lostWrite:
		c.lost++
	case wrongReply:
		c.wrong++
	}
	if c.example == "" {
		c.example = k.name
	}
}

func (c counts) brief() string {
	return fmt.Sprintf("%s writes, %s lost", number(c.writes), number(c.lost))
}

// verdict returns an error if Ringmain has broken its promise.
func (c counts) verdict() error {
	if c.lost == 0 && c.wrong == 0 {
		return nil
	}
	return fmt.Errorf("the check has failed, first at the key %s (lost writes: %s, wrong replies: %s).\n"+
		"Unless you have changed the demo's keys yourself, this is a bug: please report it", c.example, number(c.lost), number(c.wrong))
}
