package replset

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/tier"
)

// walkEvents has the events of a random walk, in which S is any server. None of them may lose an acknowledged write.
var walkEvents = []string{
	"S crashes", "S hangs", "S is cut off", "S refuses commands", "S loses its link", "S lags", "S skips a command",
	"S recovers", "S recovers", "S recovers", "a recovers; b recovers; c recovers; d recovers", "S announces its stop",
	"the health checks find S down", "the health checks find all up", "the health checks find all up", "other proxies reach S",
	"a connection finds another process", "the pool takes the primary out", "another coordinator takes over", "replicas are read",
	"switchover", "switchover", "switchover to S", "switchover from S", "set the replicas [b c d]", "set the replicas [a S]", "withdraw",
}

// lossyEvents are added in every other walk.
var lossyEvents = []string{"force S", "force S", "S restarts empty", "somebody promotes S", "the proxy ends; the proxy starts"}

// Besides what world and replyLate check, the node must serve again once the faults have ended. Only lossyEvents may call for an operator.
func TestRandomWalksAnswerEachTicketAndRecover(t *testing.T) {
	first := tier.FirstSeed(t)
	for seed := first; seed < first+uint64(tier.Seeds(200, 5000)); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w, random := servingWorld(t), rand.New(rand.NewPCG(seed, 0))
			w.phaseChanged, w.chance, w.mayLoseWrites = replyLate, random, seed%2 == 1
			choices := walkEvents
			if w.mayLoseWrites {
				choices = slices.Concat(walkEvents, lossyEvents)
			}
			for range 40 {
				event := strings.ReplaceAll(choices[random.IntN(len(choices))], "S", w.servers[random.IntN(len(w.servers))].Address)
				w.happen(strings.Replace(event, "[a a]", "[a]", 1))
				w.run(time.Duration(random.Int64N(int64(time.Millisecond << random.IntN(12)))))
			}
			w.chance, w.down = nil, ""
			for _, s := range w.servers {
				s.faults, s.AnnouncesStop = faults{}, false
			}
			w.run(patience)
			if slices.Contains(w.answers, pendingAnswer) {
				w.fatalf("a ticket gets no answer: %v", w.answers)
			}
			if w.mayLoseWrites && w.node.Phase() != Serving {
				w.happen("force " + w.plan.Primary)
			}
			w.expect("the end", "phase: serving; writes: pass")
		})
	}
}
