package replio

import (
	"context"
	"fmt"
	"testing"

	"ringmain/internal/remote"
	"ringmain/internal/replication/replset"
	"ringmain/internal/state/traits"
)

func TestOpsOfAFailoverTakeOneRoundTrip(t *testing.T) {
	const info = "run_id:a\r\nmaster_replid:stream\r\n"
	answer := func(args []string) []byte {
		switch args[0] {
		case "EXISTS":
			return []byte(":2\r\n")
		case "CONFIG":
			return []byte("*0\r\n")
		}
		return fmt.Appendf(nil, "$%d\r\n%s\r\n", len(info), info)
	}
	for _, op := range []replset.Op{replset.Inspect{Address: "a"}, replset.Review{Address: "a", Known: traits.Traits{RunID: "a"}}} {
		pipelines := 0
		servers := Servers{
			Settings: Settings{HeedsStops: func() bool { return false }},
			Call: func(_ context.Context, _ string, args ...string) ([]byte, error) {
				t.Errorf("%T takes another round trip for %q", op, args)
				return answer(args), nil
			},
			Pipeline: func(_ context.Context, _ string, calls []remote.Call) {
				pipelines++
				for k := range calls {
					calls[k].Reply = answer(calls[k].Args)
				}
			},
		}
		if err := servers.Do(t.Context(), op).Err; err != nil || pipelines != 1 {
			t.Errorf("%T takes %d pipelines, and ends with %v", op, pipelines, err)
		}
	}
}
