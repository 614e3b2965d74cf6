package simtest

import (
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/state/record"
	"ringmain/proxy/servers"
	"ringmain/resp"
	"ringmain/router"
)

// cacheMutant breaks one rule of rerouting. It changes what servers and event loops get or answer, and knows nothing of the
// controller's inside. install is called when the pool is in use, before the script.
type cacheMutant struct {
	name    string
	install func(s *cacheScene)
}

// cacheMistake has the places at which a cacheMutant can act. Each function may be nil.
type cacheMistake struct {
	answers queryRule
	// steps takes a step of the controller on an event loop of main.
	steps   func(loop int, set *servers.Set, step func())
	tells   func(reply any) any       // changes a reply to a client
	wakes   func(slept time.Duration) // is called before the follower goes on after a suspension
	refused func()                    // is called when a reload has been refused
}

// wireMutant returns a mutant that is a rule without a state.
func wireMutant(name string, rule queryRule) cacheMutant {
	return cacheMutant{name, func(s *cacheScene) { s.mistake.answers = rule }}
}

// editReplies returns a rule that changes the text in the replies to some commands.
func editReplies(hits func(query) bool, edit func(q query, text string) string) queryRule {
	return func(q query) []byte {
		if !hits(q) {
			return nil
		}
		reply := q.execute()
		if text, ok := resp.Bulk(reply); ok {
			return bulkReply(edit(q, string(text)))
		}
		return reply
	}
}

func bulkReply(text string) []byte { return fmt.Appendf(nil, "$%d\r\n%s\r\n", len(text), text) }

// Mutants of the fence.
var (
	killsNothing = wireMutant("no fence", answerWith(":0\r\n", func(q query) bool { return q.is("CLIENT", "KILL") }))

	controllerKillsNothing = wireMutant("the controller closes no connections", answerWith(":0\r\n", func(q query) bool {
		return q.is("CLIENT", "KILL") && q.isFromRerouter()
	}))

	sparesDedicated = cacheMutant{"dedicated connections are not fenced", func(s *cacheScene) {
		var id int64
		s.mistake.answers = answerWith(":0\r\n", func(q query) bool {
			if q.is("WATCH") {
				id = q.clientID()
			}
			return q.is("CLIENT", "KILL", "ID", fmt.Sprint(id))
		})
	}}

	sparesPredecessor = hideConns("the previous process is not fenced", peers.NamePrefix)
)

// hideConns returns a mutant that does not recognise a connection as Ringmain's if its line in CLIENT LIST has a certain part.
func hideConns(name, part string) cacheMutant {
	return wireMutant(name, editReplies(func(q query) bool { return q.is("CLIENT", "LIST") }, func(_ query, list string) (changed string) {
		for line := range strings.Lines(list) {
			if strings.Contains(line, part) {
				line = strings.Replace(line, "name="+peers.NamePrefix, "name=", 1)
			}
			changed += line
		}
		return changed
	}))
}

// markerField matches a string or a number in a marker, with its name. A marker is only valid with its fields in their order.
func markerField(name string) *regexp.Regexp {
	return regexp.MustCompile(`"` + name + `":("[^"]*"|\d+)`)
}

// withMarkerField returns a marker in which a field has another string or int.
func withMarkerField(marker, name string, value any) string {
	return markerField(name).ReplaceAllLiteralString(marker, fmt.Sprintf("%q:%#v", name, value))
}

// misreadMarkers returns a rule that changes the markers that a starting process reads.
func misreadMarkers(edit func(q query, marker string) string) queryRule {
	return editReplies(func(q query) bool { return q.is("GET", state.MarkerKey) && !q.s.main.serves }, edit)
}

// forgeEpoch gives the marker on a server another epoch.
func (s *cacheScene) forgeEpoch(server int, epoch uint64) {
	s.servers[server].Set(refuge, state.MarkerKey, withMarkerField(s.markerOn(server), "epoch", int(epoch)))
}

// Mutants of the markers.
var (
	markerLacksRunID = wireMutant("no run id in the marker", misreadMarkers(func(q query, marker string) string {
		return withMarkerField(marker, "run_id", q.s.servers[q.to].RunID())
	}))

	markerLacksIncarnation = wireMutant("no incarnation in the marker", misreadMarkers(func(_ query, marker string) string {
		return regexp.MustCompile(`"incarnation":"\d+`).ReplaceAllLiteralString(marker, `"incarnation":"any`)
	}))

	markerLacksLeftovers = wireMutant("no leftovers in the marker", misreadMarkers(func(_ query, marker string) string {
		return strings.Replace(marker, `,"leftovers":true`, "", 1)
	}))

	// A process with the first list finds its own placement in all markers.
	markerLacksPlacement = cacheMutant{"no placement in the marker", func(s *cacheScene) {
		placement, first := markerField("placement"), s.main.file
		own := placement.FindString(s.markerOn(nodeA))
		s.mistake.answers = misreadMarkers(func(_ query, marker string) string {
			if s.main.file != first {
				return marker
			}
			return placement.ReplaceAllLiteralString(marker, own)
		})
	}}

	// A view needs one marker more than max_out, and 0 would stand for the default.
	trustsOneMarker = wireMutant("trust from too few servers", misreadMarkers(func(_ query, marker string) string {
		return withMarkerField(marker, "max_out", -1)
	}))

	marksAfterRerouting = wireMutant("markers are written after rerouting began", func(q query) []byte {
		if !q.writesMarker() || !q.s.main.serves {
			return nil
		}
		q.s.chaos.After(100*time.Millisecond, func() { q.execute() })
		return []byte("+OK\r\n")
	})

	marksBeforeBarrier = wireMutant("markers are written before the barrier", func(q query) []byte {
		if s := q.s; q.flushesOwnRefuge() && s.main.serves {
			next := epochOf(s.markerOn(nodeB)) + 1
			for _, server := range []int{nodeB, nodeC, nodeA} {
				s.forgeEpoch(server, next)
			}
		}
		return nil
	})

	marksReturningFirst = cacheMutant{"the returning server gets its marker first", func(s *cacheScene) {
		returning := -1
		s.mistake.answers = func(q query) []byte {
			if q.flushesOwnRefuge() && s.main.serves {
				returning = q.to
			} else if q.writesMarker() && returning >= 0 {
				s.forgeEpoch(returning, epochOf(q.args[2]))
				returning = -1
			}
			return nil
		}
	}}

	// The other servers get no newer marker than the one that the returning server has not confirmed.
	ignoresUncertainMarker = cacheMutant{"a marker with an unknown outcome is ignored", func(s *cacheScene) {
		var last *inbound // that has carried a marker to the returning server
		s.mistake.answers = answerWith("+OK\r\n", func(q query) bool {
			if q.writesMarker() && q.to == nodeA {
				last = q.inbound
			}
			return q.writesMarker() && s.main.serves && last != nil && last.killed
		})
	}}

	// Whoever asks the server a about itself hears that it follows d, and has left its own stream at the same offset.
	trustsAnyPromotion = cacheMutant{"any promoted replica is trusted", func(s *cacheScene) {
		promoted := map[string]string{} // the replies of d, by command
		s.mistake.answers = editReplies(func(q query) bool { return q.is("INFO") && q.isDirect() }, func(q query, info string) string {
			switch command := fmt.Sprint(q.args); {
			case q.to == nodeD:
				promoted[command] = info
			case q.to == nodeA && promoted[command] != "":
				return strings.NewReplacer("role:master", "role:slave", s.servers[nodeD].RunID(), s.servers[nodeA].RunID()).Replace(promoted[command])
			}
			return info
		})
	}}
)

// skipRefugeFlush returns a rule with which the flush of some dirty refuges only writes the marker.
func skipRefugeFlush(hits func(query) bool) queryRule {
	return func(q query) []byte {
		if !hits(q) || !q.flushesDirtyRefuge() {
			return nil
		}
		q.raw("SET", state.MarkerKey, q.args[4])
		return []byte(":1\r\n")
	}
}

const emptyScan = "*2\r\n$1\r\n0\r\n*0\r\n"

// Mutants of the deletions.
var (
	emptiesNothing = wireMutant("returning servers are not emptied", answerWith("+OK\r\n", func(q query) bool { return q.is("FLUSHALL") }))

	keepsOwnRefuge = wireMutant("the refuge of a returning server is not flushed", answerWith(":1\r\n", query.flushesOwnRefuge))

	keepsRefuges = wireMutant("refuges are not flushed", skipRefugeFlush(func(query) bool { return true }))

	keepsRefugesOfOldList = wireMutant("refuges stay in use when the list changes", skipRefugeFlush(func(q query) bool { return q.s.listChanges > 0 }))

	keepsIdleRefuges = cacheMutant{"only the refuges of the last view become dirty", func(s *cacheScene) {
		used := map[int]bool{}
		s.mistake.answers = skipRefugeFlush(func(q query) bool {
			if q.flushesOwnRefuge() {
				clear(used)
				s.main.cores[0].Servers.Snapshot().EachRefuge(func(p router.Place) { used[int(p.Server)] = true })
			}
			return !used[q.to]
		})
	}}

	keepsLeftovers = wireMutant("leftovers are not deleted", answerWith(emptyScan, query.sweeps))

	// The sweep counts as complete as soon as an operator asks for the next change.
	changesDespiteLeftovers = wireMutant("changes do not wait for leftovers", answerWith(emptyScan, func(q query) bool {
		return q.sweeps() && q.s.listChanges > 1
	}))
)

// recordMutant returns a mutant whose event loops lose their record for the server a whenever loses says so.
func recordMutant(name string, loses func(s *cacheScene, loop int, m servers.Missed) bool) cacheMutant {
	return cacheMutant{name, func(s *cacheScene) {
		s.mistake.steps = func(loop int, set *servers.Set, step func()) {
			m := set.TakeMissed(nodeA)
			for _, key := range m.Keys {
				set.RecordKey(nodeA, 0, []byte(key))
			}
			if loses(s, loop, m) {
				set.ForgetMissed(nodeA)
			}
			step()
		}
	}}
}

// viewMutant returns a mutant that can change each new view of an event loop.
func viewMutant(name string, edit func(s *cacheScene, set *servers.Set, before router.View, next *router.View)) cacheMutant {
	return cacheMutant{name, func(s *cacheScene) {
		s.mistake.steps = func(_ int, set *servers.Set, step func()) {
			before := set.Snapshot()
			if step(); set.Snapshot() != before {
				next := viewIn(set.Snapshot())
				edit(s, set, viewIn(before), &next)
				replaceSnapshot(set, set.Snapshot().WithView(0, next))
			}
		}
	}}
}

// viewIn returns the view of the first pool.
func viewIn(snapshot *router.Snapshot) router.View {
	view := field(field(snapshot, "pools").Index(0).Addr().Interface(), "view")
	if view.IsNil() {
		return router.View{}
	}
	return view.Elem().FieldByName("View").Interface().(router.View)
}

func replaceSnapshot(set *servers.Set, with *router.Snapshot) {
	field(set, "snapshot").Set(reflect.ValueOf(with))
}

// Mutants of the event loops of a sole proxy.
var (
	recordsNothing = recordMutant("missed writes are not recorded", func(_ *cacheScene, _ int, m servers.Missed) bool { return m.Keys != nil })

	ignoresFlush = recordMutant("a flush during the outage is ignored", func(_ *cacheScene, _ int, m servers.Missed) bool { return m.Flushed })

	ignoresOverflow = recordMutant("an overflow is ignored", func(_ *cacheScene, _ int, m servers.Missed) bool { return m.Incomplete })

	ignoresOneOverflow = recordMutant("the overflow of one loop is ignored", func(_ *cacheScene, loop int, m servers.Missed) bool {
		return m.Incomplete && loop == 1
	})

	reloadLosesRecord = recordMutant("a reload trusts servers that were out", func(s *cacheScene, _ int, _ servers.Missed) bool { return s.main.reloading })

	usesDirtyRefuges = viewMutant("dirty refuges are used", func(_ *cacheScene, _ *servers.Set, _ router.View, next *router.View) {
		next.Dirty = nil
	})

	failureForgetsDirty = viewMutant("a second failure forgets which refuges are dirty", func(_ *cacheScene, _ *servers.Set, before router.View, next *router.View) {
		if next.Out.Has(nodeA) && !before.Out.Has(nodeA) {
			next.Dirty = nil
		}
	})

	skipsDirtyRefuges = viewMutant("the next refuge stands in for a dirty one", func(s *cacheScene, _ *servers.Set, _ router.View, next *router.View) {
		var skipped []int
		for slot := range s.servers {
			if next.Out.Has(slot) || next.Dirty.Has(slot) {
				skipped = append(skipped, slot)
			}
		}
		next.Out = router.NewServerSet(skipped...)
	})

	endsReroutingHastily = viewMutant("servers are used at once when rerouting ends", func(s *cacheScene, set *servers.Set, before router.View, next *router.View) {
		if before.Rerouted.Has(nodeA) && !next.Rerouted.Has(nodeA) && next.Out.Has(nodeA) {
			set.Server(nodeA).Move(s.servers[nodeA].Address(), s.servers[nodeA].RunID())
		}
	})

	// A loop that lags confirms each step at once, and keeps its places until it has caught up.
	skipsLoopBarrier = cacheMutant{"no barrier between loops", func(s *cacheScene) {
		s.mistake.steps = func(loop int, set *servers.Set, step func()) {
			before := set.Snapshot()
			step()
			if next := set.Snapshot(); loop == 1 && s.lagging != nil && next != before {
				replaceSnapshot(set, before)
				*s.lagging = append(*s.lagging, func() { replaceSnapshot(set, next) })
			}
		}
	}}

	acceptsAnyProcess = cacheMutant{"run ids are not compared on connections for clients", func(s *cacheScene) {
		for _, core := range s.main.cores {
			core.Servers.Server(nodeA).Expect("")
		}
	}}

	confirmsFailedFlush = cacheMutant{"a failed flush is acknowledged", func(s *cacheScene) {
		s.mistake.tells = func(reply any) any {
			if _, failed := reply.(error); failed && s.unreachable[nodeA] {
				return "OK"
			}
			return reply
		}
	}}

	// The refused file takes effect all the same, through a start, which does not ask the previous controller.
	endsReroutingInOutage = cacheMutant{"rerouting ends while a server is out", func(s *cacheScene) {
		s.mistake.refused = func() { s.relaunch(s.main) }
	}}

	nearIgnoresWrites = cacheMutant{"the near cache ignores writes", func(s *cacheScene) { reportElsewhere(s.clients.Now(), s.main.cores) }}
)

// misreadPlans returns a rule that changes the plans in the notices that proxies read.
func misreadPlans(edit func(*state.Plan)) queryRule {
	return editReplies(query.readsNotice, func(_ query, notice string) string {
		head, plan := parseNotice(notice)
		if plan == nil { // the proxy has only asked for the head
			return notice
		}
		edit(plan)
		text, _ := json.Marshal(plan) // it has just been decoded
		return head + string(text)
	})
}

// Mutants of the plans and permits of a fleet.
var (
	needsNoPermit = cacheMutant{"no permit", func(s *cacheScene) {
		for _, opt := range s.follower.pool().Options {
			opt.Permit = nil
		}
	}}

	// The notice of the server a counts for all servers.
	needsNoMajority = wireMutant("one server is enough for a permit", func(q query) []byte {
		if !q.readsNotice() || !q.isFrom(q.s.follower) {
			return nil
		}
		_, rest, _ := strings.Cut(q.s.noticeOn(nodeA), " ")
		return bulkReply(q.s.servers[q.to].RunID() + " " + rest)
	})

	// The time between the request and the reading of its reply does not count.
	permitBeginsWithReply = cacheMutant{"permits count from the reply", func(s *cacheScene) {
		s.mistake.wakes = func(slept time.Duration) { s.follower.pace.offset -= slept }
	}}

	// The check at the end of the iteration sees the time of its beginning.
	checksPermitEarly = cacheMutant{"permits are not checked last", func(s *cacheScene) {
		s.mistake.wakes = func(slept time.Duration) {
			began := s.follower.pace.Clock() - slept
			s.follower.pool().Options[nodeA].Permit.Clock = func() time.Duration { return began }
		}
	}}

	ignoresAnnouncements = wireMutant("announced changes are ignored", misreadPlans(func(p *state.Plan) { p.Change = nil }))

	usesMovingKeys = wireMutant("keys are used while they move", misreadPlans(func(p *state.Plan) {
		if p.Moves() {
			p.Change = nil
		}
	}))

	// A later member takes each plan of the first coordinator for its first one.
	forgetsEpochs = cacheMutant{"a new coordinator ignores the epochs of the notices", func(s *cacheScene) {
		starts := s.starts
		s.mistake.answers = misreadPlans(func(p *state.Plan) {
			if s.starts > starts && p.Term == 1 {
				p.Epoch = 1
			}
		})
	}}
)

// ampleRoom is the value of record.Room in a part with a few names.
const ampleRoom = "16777000"

// Mutants of the record of a fleet.
var (
	addsNoNames = wireMutant("writes are not recorded", answerWith(":1\r\n", query.addsToRecord))

	flushSkipsRefuge = wireMutant("flushes are not fenced", answerWith("+OK\r\n", func(q query) bool { return q.is("EVAL", record.Void) }))

	overlooksEviction = wireMutant("evictions are not noticed", func(q query) []byte {
		if q.is("HGET", record.Key(nodeA)) && resp.IsNull(q.execute()) {
			return bulkReply(ampleRoom)
		}
		return nil
	})

	writesCreateRecord = wireMutant("writes create records", func(q query) []byte {
		if q.addsToRecord() {
			q.raw("HSET", q.args[3], record.Room, ampleRoom)
		}
		return nil
	})

	ignoresRefusedName = wireMutant("refused names are ignored", func(q query) []byte {
		if !q.addsToRecord() {
			return nil
		}
		q.execute()
		return []byte(":1\r\n")
	})

	overlooksRestart = cacheMutant{"restarts are not noticed", func(s *cacheScene) {
		first := s.servers[nodeB].RunID()
		s.mistake.answers = editReplies(
			func(q query) bool { return q.is("INFO") && q.isFromRerouter() && !s.main.statuses[nodeA].InUse },
			func(_ query, info string) string { return strings.Replace(info, s.servers[nodeB].RunID(), first, 1) })
	}}

	// The second coordinator writes no markers before it reroutes.
	reroutesInterruptedReturn = cacheMutant{"an interrupted return is rerouted at once", func(s *cacheScene) {
		s.mistake.answers = answerWith("+OK\r\n", func(q query) bool {
			if !q.writesMarker() {
				return false
			}
			_, plan := parseNotice(s.noticeOn(q.to))
			return plan != nil && plan.Term == 2 && !plan.Servers[nodeA].Rerouted
		})
	}}
)
