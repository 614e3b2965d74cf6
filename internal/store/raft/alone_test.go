package raftstore

import (
	"strings"
	"testing"
)

// startAlone starts the first member of a cluster without its address.
func (c *cluster) startAlone() {
	c.t.Helper()
	set := c.sets[0]
	set.Address, set.Members = "", nil
	s, err := Open(set)
	succeed(c.t, err)
	c.members[0] = s.(*member)
}

func TestMemberWithoutAnAddressOpensNoPortAndGrowsToThreeWithItsTexts(t *testing.T) {
	t.Parallel()
	for name, snapshot := range map[string]bool{"entries": false, "snapshot": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 3)
			c.startAlone()
			put(t, c.members[0], "plan", "first")
			if c.members[0].wire.listener != nil {
				t.Error("it listens")
			}
			if snapshot {
				eventually(t, "there is a snapshot", func() bool { return c.members[0].raft.Load().Snapshot().Error() == nil })
			}
			c.start(1) // it must not found a cluster of its own
			c.stop(0)
			c.start(0)
			c.start(2)
			c.serve()
			c.stop(0)
			eventually(t, "the others have the text", func() bool {
				text, _, err := c.members[2].Register("plan").Load(t.Context())
				return err == nil && text == "first"
			})

			set := c.sets[0]
			set.Address, set.Members = "", nil
			if _, err := Open(set); err == nil || !strings.Contains(err.Error(), "start it with this address and its list of members") {
				t.Errorf("a member of three starts alone: %v", err)
			}
		})
	}
}
