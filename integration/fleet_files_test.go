package integration

import (
	"encoding/base64"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// One edit moves, weighs, adds and removes a server. It reaches the members by reloads and a restart, stops at a server with
// foreign data, and loses its coordinator.
func TestFleetTakesItsListFromTheFilesOfItsMembers(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Turn)
	t.Parallel()
	list, raft := startRedis(t, 5), newRaftMembers(t, 3)
	old := nodesAt(list[:3]...)
	edited := []string{"a " + list[0].Addr() + " 2", "c " + list[3].Addr() + " 1", "d " + list[4].Addr() + " 1"}
	onRedis(t, list[4], "0", "SET key foreign")
	var members []*deployed
	for range raft.addresses {
		members = append(members, deploy(t, currentProgram(t), raft.inFleet, old))
	}
	follower := deploy(t, currentProgram(t), inFleet(nil), old)
	load := loadThrough(t, append(members, follower))
	first, second, third := members[0], members[1], members[2]

	first.edit(edited)
	first.await("the plan names the other members", func() bool {
		out, _ := first.run("plan")
		return strings.Contains(out, second.Addr()) && strings.Contains(out, third.Addr()) && strings.Contains(out, "of the keys move")
	})
	first.await("the reload names the steps and the other members", func() bool {
		out, err := first.run("reload")
		succeed(t, err)
		return strings.Contains(out, "weight a 2, add d "+list[4].Addr()+", remove b") && strings.Contains(out, second.Addr()) && !strings.Contains(out, first.Addr())
	})
	second.edit(edited)
	second.restart()
	second.expects("have the same nodes, too")
	second.lists(old)
	load.Begin()
	third.edit(edited)
	const refusal = "holds data that is not known to be this pool's. Use an empty server. FLUSHALL there deletes"
	if out, err := third.run("reload"); err != nil && !strings.Contains(out, refusal) { // it may still be waiting at that step
		t.Fatalf("reload: %v\n%s", err, out)
	}

	second.expects(refusal)
	load.End()
	second.await("the log and ringmain servers have the refusal", func() bool {
		out, _ := second.run("servers", "main")
		return strings.Contains(out, refusal) && strings.Contains(second.Log(), refusal)
	})
	second.lists([]string{edited[0], old[1], edited[1]})
	if !holds(t, list[4], 0, "key") {
		t.Fatal("the foreign data is deleted")
	}
	var coordinator *deployed
	first.await("a member decides", func() bool {
		i := slices.IndexFunc(members, func(d *deployed) bool { return d.http.poolState(t).View.Decides })
		if i >= 0 {
			coordinator = members[i]
		}
		return i >= 0
	})
	coordinator.Kill()
	onRedis(t, list[4], "0", "FLUSHALL")
	coordinator.restart()
	load.Begin()
	for _, d := range members {
		d.uses(edited)
	}
	load.End()

	third.edit(old)
	third.restart()
	third.expects("have the same nodes, too")
	succeed(t, load.Read(testTimeout))
	checkLedger(t, load)
	follower.lists(edited)
}

// New pods replace the members, with a file that has none of the present servers. In between, the store loses its data.
func TestNewMembersReplaceAllServersAlthoughTheStoreIsLost(t *testing.T) {
	tier.Variant(t, "further faults")
	tier.Needs(t, tier.Turn)
	t.Parallel()
	list, etcd := startRedis(t, 6), redistest.StartEtcd(t)
	old, edited := nodesAt(list[:3]...), nodesAt(list[3:]...)
	pod := func(nodes []string) *deployed {
		d := deploy(t, currentProgram(t), inFleet(etcd), nodes)
		d.serves()
		return d
	}
	first, second := pod(old), pod(old)
	third := pod(edited)
	third.expects("have the same nodes, too")
	first.Kill()
	emptyEtcd(t, etcd)
	// Until then, a member that lists only new servers cannot know of the pool.
	eventually(t, "a member has written the plan again", func() bool {
		return strings.Contains(inEtcd(t, etcd, "range"), base64.StdEncoding.EncodeToString([]byte("ringmain/plan/main")))
	})
	fourth := pod(edited)
	fourth.expects("have the same nodes, too")
	fourth.lists(old)
	second.Kill()
	third.uses(edited)
	fourth.serves()

	stray := pod(old)
	third.Kill()
	fourth.Kill()
	stray.expects("a single new member does not bring back")
	stray.lists(edited)
}

// emptyEtcd deletes all keys in etcd.
func emptyEtcd(t *testing.T, etcd *redistest.Server) {
	t.Helper()
	inEtcd(t, etcd, "deleterange")
}

// inEtcd sends a request for all keys to etcd, and returns the JSON of its answer.
func inEtcd(t *testing.T, etcd *redistest.Server, request string) string {
	t.Helper()
	response, err := http.Post("http://"+etcd.Addr()+"/v3/kv/"+request, "application/json", strings.NewReader(`{"key": "AA==", "range_end": "AA=="}`))
	succeed(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if succeed(t, err); response.StatusCode != http.StatusOK {
		t.Fatalf("etcd has refused %s: %s", request, response.Status)
	}
	return string(body)
}
