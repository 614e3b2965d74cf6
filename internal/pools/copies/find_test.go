package copies

import (
	"context"
	"errors"
	"testing"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/redisconn"
)

// threePages is a server whose database has three pages of one key.
type threePages struct{ redisconn.Client }

func (threePages) Pipelined(_ context.Context, add func(redis.Pipeliner) error) ([]redis.Cmder, error) {
	return nil, add(threePagesPipeline{})
}

type threePagesPipeline struct{ redis.Pipeliner }

func (threePagesPipeline) Do(context.Context, ...any) *redis.Cmd {
	return redis.NewCmdResult(int64(-1), nil)
}

func (threePagesPipeline) Scan(_ context.Context, cursor uint64, _ string, _ int64) *redis.ScanCmd {
	return redis.NewScanCmdResult([]string{"key"}, (cursor+1)%3, nil)
}

func TestSearchFailsOnlyIfItsLimitLeavesPagesOut(t *testing.T) {
	for limit, want := range map[int]error{1: errTooManyKeys, 2: errTooManyKeys, 3: nil, 4: nil} {
		found := 0
		s := keySearch{threePages{}, "", func([]byte) bool { return true }, func(string, int64) { found++ }}
		if err := s.scan(t.Context(), 0, limit); !errors.Is(err, want) || found != min(limit, 3) {
			t.Errorf("at most %d pages: got %d keys and %v, want %v", limit, found, err, want)
		}
	}
}
