package simtest

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// In these scenes, a client sees the key missing while its server a is out. It must still be missing when a is back.

var errKeyCameBack = errors.New("a key that was seen missing has come back")

type absenceScene struct {
	name    string
	near    bool
	empties bool // otherwise, a must keep a key that nobody has used
	// look takes a away, and returns whether a client of p has seen the key.
	look func(s *cacheScene, p *process) (seen bool)
}

var absenceScenes = []absenceScene{
	{name: "GET", look: asksInOutage("GET @")},
	{name: "GET through a near cache", near: true, look: asksInOutage("GET @")},
	{name: "a split MGET", look: asksInOutage("MGET @ a b c d")},
	{name: "a transaction", look: asksInOutage("WATCH @", "MULTI", "GET @", "EXEC")},
	{name: "GET beside counts", look: asksInOutage("DBSIZE", "RANDOMKEY", "GET @")},
	{name: "KEYS", empties: true, look: asksInOutage("KEYS *")},
	{name: "KEYS in a transaction", empties: true, look: asksInOutage("MULTI", "KEYS @*", "EXEC")},
	{name: "SCAN", empties: true, look: func(s *cacheScene, p *process) bool {
		s.takeAway(nodeA)
		return s.scansToEnd(p, "0")
	}},
	{name: "a SCAN that ends after the return", empties: true, look: func(s *cacheScene, p *process) bool {
		s.takeAway(nodeA)
		cursor, seen := s.scansPage(p, "0")
		s.bringBack(nodeA)
		return s.scansToEnd(p, cursor) || seen
	}},
	{name: "a SCAN that began before the outage", empties: true, look: func(s *cacheScene, p *process) bool {
		for i := range 200 {
			s.servers[nodeA].Set(0, fmt.Sprint(s.key, i), "filler")
		}
		cursor, seen := s.scansPage(p, "0")
		s.takeAway(nodeA)
		return s.scansToEnd(p, cursor) || seen
	}},
}

// asksInOutage returns an absenceScene.look with these commands, in which @ stands for the key.
func asksInOutage(commands ...string) func(*cacheScene, *process) bool {
	return func(s *cacheScene, p *process) bool {
		s.takeAway(nodeA)
		s.settle()
		reply := fmt.Sprint(s.ask(p, commands...))
		return strings.Contains(reply, s.key) || strings.Contains(reply, fmt.Sprint("v", s.values))
	}
}

// ask sends commands outside the history, and returns the last reply. None may fail.
func (s *cacheScene) ask(p *process, commands ...string) (reply any) {
	c := s.connect(p.address(1))
	for _, command := range commands {
		c.transmit(nil, strings.Fields(strings.ReplaceAll(command, "@", s.key))...)
		reply = c.receive()
		_, failed := reply.(error)
		s.require(fmt.Sprintf("%s succeeds (%v)", command, reply), !failed)
	}
	return reply
}

func (s *cacheScene) scansPage(p *process, cursor string) (next string, seen bool) {
	page := s.ask(p, "SCAN "+cursor+" COUNT 1").([]any)
	return page[0].(string), slices.Contains(page[1].([]any), any(s.key))
}

func (s *cacheScene) scansToEnd(p *process, cursor string) (seen bool) {
	for more := true; more; more = cursor != "0" {
		var here bool
		cursor, here = s.scansPage(p, cursor)
		seen = seen || here
	}
	return seen
}

func (c absenceScene) run(fleet bool) func(seed uint64, trace io.Writer) error {
	return func(seed uint64, trace io.Writer) error {
		var cameBack bool
		err := cacheScript{fleet: fleet, near: c.near, play: func(s *cacheScene) {
			p := s.processes[0] // the follower of a fleet
			s.servers[nodeA].Set(0, s.key+"cold", "cold")
			s.require("the client sees the key missing", !c.look(s, p))
			s.bringBack(nodeA)
			cameBack = s.ask(p, "GET @") != nil
			_, kept := s.servers[nodeA].Get(0, s.key+"cold")
			s.require(fmt.Sprint("a is emptied: ", c.empties), kept != c.empties)
		}}.run(seed, trace, nil)
		if cameBack {
			return errKeyCameBack
		}
		return err
	}
}

func TestKeyThatWasSeenMissingStaysMissingWhenItsServerReturns(t *testing.T) {
	for _, c := range absenceScenes {
		t.Run(c.name, func(t *testing.T) { explore(t, tier.Seeds(1, 100), c.run(false)) })
		t.Run(c.name+" in a fleet", func(t *testing.T) { explore(t, tier.Seeds(1, 100), c.run(true)) })
	}
}

// absenceRun returns the run of one of absenceScenes.
func absenceRun(name string, fleet bool) func(uint64, io.Writer) error {
	return absenceScenes[slices.IndexFunc(absenceScenes, func(c absenceScene) bool { return c.name == name })].run(fleet)
}
