package topology

import (
	"time"

	"ringmain/internal/state"
)

// counterTime is how long proxies may go on raising a counter after a plan has ended that.
const counterTime = 2 * time.Second

// tidyCounter deletes the write counter on a server in use whose node has no replicas, where DBSIZE would count it as a client's key.
func (c *Controller) tidyCounter(i int) {
	s := &c.servers[i]
	if s.countedAt.IsZero() || s.replication != nil || c.world.Now().Sub(s.countedAt) < counterTime {
		return
	}
	if c.deleteCounter(i) == nil { // otherwise, the next inspection tries again
		s.countedAt = time.Time{}
	}
}

func (c *Controller) deleteCounter(i int) error {
	return c.eraser(i, homeDatabase).Own(state.CountingKeys...)
}
