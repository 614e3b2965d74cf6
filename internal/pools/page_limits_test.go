package pools

import (
	"context"
	"fmt"
	"testing"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/config"
	"ringmain/internal/pools/cost"
	"ringmain/internal/redisconn"
)

// pagedServer has the databases 0 and 1, each with the same pages of one key. In keys, "-" is an empty page.
type pagedServer struct {
	redisconn.Client
	keys         string
	scans, evals int
}

func (s *pagedServer) Info(context.Context, ...string) *redis.StringCmd {
	return redis.NewStringResult("# Keyspace\r\ndb0:keys=9,expires=0\r\ndb1:keys=9,expires=0\r\n", nil)
}

func (s *pagedServer) Pipelined(_ context.Context, add func(redis.Pipeliner) error) ([]redis.Cmder, error) {
	return nil, add(pagedPipeline{server: s})
}

type pagedPipeline struct {
	redis.Pipeliner
	server *pagedServer
}

func (pagedPipeline) Do(context.Context, ...any) *redis.Cmd { return redis.NewCmdResult("OK", nil) }

func (p pagedPipeline) Eval(context.Context, string, []string, ...any) *redis.Cmd {
	p.server.evals++
	return redis.NewCmdResult("", nil)
}

func (p pagedPipeline) Scan(_ context.Context, cursor uint64, _ string, _ int64) *redis.ScanCmd {
	p.server.scans++
	var page []string
	if key := p.server.keys[cursor]; key != '-' {
		page = []string{string(key)}
	}
	return redis.NewScanCmdResult(page, (cursor+1)%uint64(len(p.server.keys)), nil)
}

func TestCountIsPartialOnlyIfPagesAreLeft(t *testing.T) {
	for _, test := range []struct {
		keys   string
		enough int
		want   string
	}{
		{"ab", 1, "1 keys in 1 pages, partial true"},
		{"ab", 2, "2 keys in 2 pages, partial true"},
		{"ab", 3, "3 keys in 3 pages, partial true"},
		{"ab", 4, "4 keys in 4 pages, partial false"},
		{"--a-", 1, "1 keys in 3 pages, partial true"},
		{"--", 1, "0 keys in 4 pages, partial false"},
	} {
		s, found := &pagedServer{keys: test.keys}, cost.Departure{Partial: true}
		err := countOn(t.Context(), s, &config.Pool{RefugeDatabase: 15}, test.enough, func(string) bool { return true }, &found)
		if got := fmt.Sprintf("%d keys in %d pages, partial %v", found.Keys, s.scans, found.Partial); err != nil || got != test.want {
			t.Errorf("%q, %d pages are enough: got %s and %v, want %s", test.keys, test.enough, got, err, test.want)
		}
	}
}

func TestMarkerIsReadUnlessAWholeScanLacksIt(t *testing.T) {
	for keys, want := range map[string][2]int{
		"-":           {1, 0},
		"-m-":         {2, 1},
		"--m":         {3, 1},
		"----------":  {recordPages, 0},
		"-----------": {recordPages, 1},
	} {
		s := &pagedServer{keys: keys}
		if _, err := hasMarker(t.Context(), s, 0, false); err != nil || [2]int{s.scans, s.evals} != want {
			t.Errorf("%q: %d SCAN, %d EVAL and %v, want %v", keys, s.scans, s.evals, err, want)
		}
	}
}

func TestSampleReadsEachDatabasesShareOfPages(t *testing.T) {
	for pages, want := range map[int]int{1: 2, 2: 2, 4: 4, 100: 6} {
		s := &pagedServer{keys: "abc"}
		if keys, err := sampleOn(t.Context(), s, &config.Pool{RefugeDatabase: 15}, pages, nil); err != nil || s.scans != want || len(keys) != want {
			t.Errorf("%d pages: got %d keys from %d pages and %v, want %d", pages, len(keys), s.scans, err, want)
		}
	}
}
