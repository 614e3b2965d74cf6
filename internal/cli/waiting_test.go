package cli

import (
	"bytes"
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ringmain/internal/admin/progress"
	"ringmain/internal/api"
)

func TestWaitingCommandReportsLateAndRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stdout, stderr bytes.Buffer
		flags := NewFlags(adoptCommand, &stdout, &stderr)
		flags.waitFor(t.Context(), "something quick", func(context.Context) { time.Sleep(1900 * time.Millisecond) })
		flags.waitFor(t.Context(), "this", func(ctx context.Context) {
			time.Sleep(20500 * time.Millisecond)
			progress.Set(ctx, "that\x1b[2J")
			time.Sleep(3 * time.Second)
		})
		time.Sleep(time.Minute)
		const want = "ringmain adopt: waiting for this [2s]\nringmain adopt: waiting for this [17s]\nringmain adopt: waiting for that?[2J [21s]\n"
		if stderr.String() != want || stdout.Len() > 0 {
			t.Errorf("output %q, errors\n%s", &stdout, &stderr)
		}
	})
}

// slowReload is a configuration whose reload lasts until the operator has been told why.
type slowReload struct {
	reloadedFile
	told chan struct{}
	once sync.Once
}

func (s *slowReload) Reload(ctx context.Context, _ bool) ([]api.ConfigChange, error) {
	progress.Set(ctx, "100% of the keys")
	select {
	case <-s.told:
		return nil, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Write gets the command's standard error.
func (s *slowReload) Write(line []byte) (int, error) {
	if strings.HasPrefix(string(line), "ringmain reload: waiting for 100% of the keys [") {
		s.once.Do(func() { close(s.told) })
	}
	return len(line), nil
}

func TestCommandShowsWhatTheRunningRingmainWaitsFor(t *testing.T) {
	s := &slowReload{told: make(chan struct{})}
	startAPI(t, &fakeOperator{configuration: s}, token, token)
	var stdout bytes.Buffer
	if code := reload(t.Context(), []string{"--json"}, &stdout, s); code != ExitOK || stdout.String() != `{"done":true,"changes":[],"warnings":[]}`+"\n" {
		t.Errorf("exit code %d, %q", code, &stdout)
	}
}
