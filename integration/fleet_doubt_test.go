package integration

import (
	"bytes"
	"strings"
	"sync/atomic"
	"testing"

	"ringmain/internal/move"
	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
	"ringmain/resp"
)

// breakAt makes a relay reset each new connection at the requests for which breaks returns true. It gets a request in upper case, and
// whether the connection is a coordinator's. The result counts the resets.
func breakAt(relay *redistest.Relay, breaks func(request []byte, isCoordinator bool) bool) *atomic.Int64 {
	var resets atomic.Int64
	relay.Filter(redistest.ToServer, func(l *redistest.Link) redistest.Filter {
		isCoordinator := false
		return func(request []byte) []byte {
			isCoordinator = isCoordinator || bytes.Contains(request, []byte("\r\n"+peers.NamePrefix+peers.ControlPrefix))
			if !breaks(bytes.ToUpper(request), isCoordinator) {
				return request
			}
			resets.Add(1)
			l.Reset()
			return nil
		}
	})
	return &resets
}

func isCommand(request []byte, args ...string) bool {
	return bytes.Equal(request, resp.AppendCommand(nil, args...))
}

// The newer record is on a server of the plan if that stays, and otherwise also on one that only the file lists.
func TestFleetFindsTheRecordOfASoleProxyDespiteABrokenConnection(t *testing.T) {
	tier.Long(t)
	for name, stays := range map[string]bool{"in the plan": true, "in the file": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startRedis(t, 2)
			relays := []*redistest.Relay{redistest.StartRelay(t, s[0].Addr()), redistest.StartRelay(t, s[1].Addr())}
			nodes := []string{nodeAt("a", relays[0], 1), nodeAt("b", relays[1], 1)}
			fleet := startManaged(t, durablePool, []option{newRaftMembers(t, 1).inFleet}, nodes[:1], nil)
			storePlain(t, fleet.Addr())
			succeed(t, fleet.Terminate(testTimeout))
			sole := startSole(t, durablePool, nodes[:1])
			asked, other := relays[0], relays[1]
			if !stays {
				nodes, asked, other = nodes[1:], other, asked
			}
			sole.change(nodes)
			succeed(t, sole.Terminate(testTimeout))

			var reads atomic.Int64
			breakAt(asked, func(request []byte, isCoordinator bool) bool {
				return isCoordinator && isCommand(request, "GET", strings.ToUpper(state.MarkerKey)) && reads.Add(1) == 1
			})
			breakAt(other, func(_ []byte, isCoordinator bool) bool { return isCoordinator && reads.Load() < 2 })
			fleet.restartWith(nodes...)
			fleet.await("the fleet follows the record", func() bool { return strings.Contains(fleet.Log(), "so the fleet follows the record") })
			fleet.awaitServing()
			expectEqual(t, "the keys", countPlain(t, fleet.Addr()), plainKeys)
		})
	}
}

func TestFleetHidesNoKeysIfTheRecordOfASoleProxyTurnsUpLate(t *testing.T) {
	tier.Long(t)
	for name, restarts := range map[string]bool{"same process": false, "restarted": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startRedis(t, 2, "appendonly", "yes", "appendfsync", "always")
			relays := []*redistest.Relay{redistest.StartRelay(t, s[0].Addr()), redistest.StartRelay(t, s[1].Addr())}
			nodes := []string{nodeAt("a", relays[0], 1), nodeAt("b", relays[1], 1)}
			fleet := startManaged(t, durablePool, []option{newRaftMembers(t, 1).inFleet}, nodes[:1], nil)
			storePlain(t, fleet.Addr())
			succeed(t, fleet.Terminate(testTimeout))
			sole := startSole(t, durablePool, nodes[:1])
			sole.change(nodes)
			succeed(t, sole.Terminate(testTimeout))
			if restarts {
				s[0].Kill()
				succeed(t, s[0].Restart())
			}

			var answer atomic.Bool
			for _, relay := range relays {
				breakAt(relay, func(request []byte, isCoordinator bool) bool {
					return isCoordinator && !answer.Load() && isCommand(request, "GET", strings.ToUpper(state.MarkerKey))
				})
			}
			fleet.restartWith(nodes...)
			status := func(text string) func() bool {
				return func() bool {
					out, _ := fleet.runWithin(testTimeout, "status")
					return strings.Contains(strings.Join(strings.Fields(out), " "), text)
				}
			}
			fleet.await("the coordinator continues its plan", status("has not confirmed its marker"))
			answer.Store(true)
			fleet.await("the server is kept out", status("List all servers of the pool in nodes, then restart Ringmain"))
			if reply := dial(t, fleet.Addr()).do("GET", "any"); reply[0] != '-' {
				t.Errorf("the outdated plan is served: %q", reply)
			}

			fleet.restartWith(nodes...)
			fleet.await("the fleet follows the record", func() bool { return strings.Contains(fleet.Log(), "so the fleet follows the record") })
			fleet.awaitServing()
			expectEqual(t, "the keys", countPlain(t, fleet.Addr()), plainKeys)
		})
	}
}

func TestSecondSingleMemberTakesNoSilenceForTheEndOfTheFirst(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	server := redistest.Start(t)
	relay := redistest.StartRelay(t, server.Addr())
	var isSilent atomic.Bool
	resets := breakAt(relay, func(request []byte, isCoordinator bool) bool {
		return isSilent.Load() && !isCoordinator && isCommand(request, "CLIENT", "LIST")
	})
	storePlainThrough(t, startEnvMember(t, "redis://"+relay.Addr()))
	isSilent.Store(true)
	second := startEnvMember(t, "redis://"+relay.Addr())
	decides := func() bool { return strings.Contains(second.Log(), "this proxy decides which servers are in use") }
	eventuallyWithin(t, 4*testTimeout, "the second member keeps asking", func() bool { return resets.Load() > 40 || decides() })
	if decides() {
		t.Fatal("both members decide")
	}
}

func TestFormerServerIsEmptiedAfterAMoveToAClusterDespiteABrokenConnection(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	former := redistest.Start(t)
	relay := redistest.StartRelay(t, former.Addr())
	var flushes atomic.Int64
	resets := breakAt(relay, func(request []byte, _ bool) bool {
		return bytes.Contains(request, []byte("\r\nFLUSHALL\r\n")) && flushes.Add(1) == 1
	})
	nodes := startNodes(t, 3, 0).nodes
	p := startSole(t, durablePool, []string{nodeAt("a", relay, 1)})
	storePlain(t, p.Addr())
	p.change(nil, clusterAt(nodes[0])...)
	p.awaitMove("the move ends", func(s *move.Status) bool { return s.Phase == move.Done })
	expectEqual(t, "the broken connections", resets.Load(), 1)
	expectEqual(t, "the keys on the former server", len(keysOnServers(t, []*redistest.Server{former}, 0)), 0)
}

func TestNoteOnKeysUsedTogetherIsWrittenAgainAfterABrokenConnection(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	relay := redistest.StartRelay(t, s[0].Addr())
	var loads atomic.Int64
	breakAt(relay, func(request []byte, _ bool) bool {
		return bytes.Contains(request, []byte("\r\nSCRIPT\r\n$4\r\nLOAD\r\n")) && loads.Add(1) == 1
	})
	first := nodeAt("a", relay, 1)
	p := startSole(t, durablePool, []string{first})
	expectReplies(t, dial(t, p.Addr()), [2]string{"MULTI", "+OK"}, [2]string{"SET a 1", "+QUEUED"}, [2]string{"SET b 1", "+QUEUED"})
	eventually(t, "the note is lost", func() bool { return loads.Load() > 0 })
	p.write([]string{first, nodeAt("b", s[1], 1)})
	succeed(t, p.Terminate(testTimeout))
	succeed(t, p.Restart())
	p.awaitServing()
	p.expects(confirmation)
}
