package topology

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"ringmain/internal/remote"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// savingServer is a server for a Securing, with a clock. It has save points, and accepts BGSAVE.
type savingServer struct {
	t        *testing.T
	securing Securing
	now      time.Time
	info     map[string]string
	points   string
	errs     map[string]error // by command
	bgsaves  int
	log      strings.Builder
}

func newSavingServer(t *testing.T, fields ...string) *savingServer {
	s := &savingServer{t: t, now: time.Unix(1000, 0), info: map[string]string{}, points: "3600 1", errs: map[string]error{}}
	s.securing.Log = slog.New(slog.NewTextHandler(&s.log, nil))
	s.set("run_id:a", "rdb_bgsave_in_progress:0", "rdb_last_bgsave_status:ok", "rdb_last_save_time:900", "rdb_changes_since_last_save:50",
		"aof_last_write_status:ok")
	s.set(fields...)
	return s
}

func (s *savingServer) set(fields ...string) {
	for _, field := range fields {
		name, value, _ := strings.Cut(field, ":")
		s.info[name] = value
	}
}

func (s *savingServer) call(args ...string) (text string, err error) {
	if args[0] == "BGSAVE" {
		s.bgsaves++
	}
	if err := s.errs[args[0]]; err != nil {
		return "", fmt.Errorf("%s: %w", args[0], err)
	}
	switch args[0] {
	case "INFO":
		for name, value := range s.info {
			text += name + ":" + value + "\r\n"
		}
	case "CONFIG":
		text = "save " + s.points
	case "BGSAVE":
		s.set("rdb_bgsave_in_progress:1")
	}
	return text, nil
}

// waits steps for a time, and expects a wait throughout, whose text has a part in the end.
func (s *savingServer) waits(d time.Duration, part string) {
	s.t.Helper()
	var waits state.Condition
	for end := s.now.Add(d); s.now.Before(end); s.now = s.now.Add(max(100*time.Millisecond, d/1000)) {
		var err error
		if waits, err = s.securing.Step(s.now, s.call); waits.IsZero() || err != nil {
			s.t.Fatalf("it does not wait for %q: %v", part, err)
		}
	}
	if text := advice.MoveWaits(waits); !strings.Contains(text, part) {
		s.t.Fatalf("%q, want %q", text, part)
	}
}

// isSecureAfter expects the wait to be over after a time.
func (s *savingServer) isSecureAfter(d time.Duration) {
	s.t.Helper()
	s.now = s.now.Add(d)
	if waits, err := s.securing.Step(s.now, s.call); !waits.IsZero() || err != nil {
		s.t.Fatalf("it still waits for %+v: %v", waits, err)
	}
}

func (s *savingServer) completeSnapshot() {
	s.set("rdb_bgsave_in_progress:0", "rdb_last_bgsave_status:ok", fmt.Sprint("rdb_last_save_time:", s.now.Unix()))
}

func (s *savingServer) hasWarned(times int) {
	s.t.Helper()
	if n := strings.Count(s.log.String(), "level=WARN"); n != times {
		s.t.Errorf("%d warnings, want %d:\n%s", n, times, &s.log)
	}
}

// libraryError is a server's error as go-redis returns it.
type libraryError string

func (e libraryError) Error() string { return string(e) }
func (libraryError) RedisError()     {}

func TestAFailedForkIsRetriedWithPauses(t *testing.T) {
	for _, failure := range []error{remote.ReplyError("ERR"), libraryError("ERR"), remote.ReplyError("ERR Background save failed")} {
		s := newSavingServer(t)
		s.errs["BGSAVE"] = failure
		s.waits(10*time.Second, "a snapshot that succeeds")
		if s.bgsaves < 2 || s.bgsaves > 5 {
			t.Errorf("%d attempts in 10 s", s.bgsaves)
		}
		s.waits(2*securePatience, "a snapshot that succeeds")
		s.hasWarned(1)
		s.errs["BGSAVE"] = nil
		s.waits(2*lastSavePause, "snapshot")
		s.completeSnapshot()
		s.isSecureAfter(0)
	}
}

func TestASnapshotThatFailsOrIsCancelledIsRepeated(t *testing.T) {
	for status, warnings := range map[string]int{"err": 1, "ok": 0} {
		s := newSavingServer(t)
		s.waits(time.Second, "its snapshot")
		s.set("rdb_bgsave_in_progress:0", "rdb_last_bgsave_status:"+status)
		s.waits(5*time.Second, "snapshot")
		if s.bgsaves != 2 {
			t.Errorf("%d attempts", s.bgsaves)
		}
		s.hasWarned(warnings)
		s.completeSnapshot()
		s.isSecureAfter(0)
	}
}

func TestASnapshotFromBeforeTheKeysDoesNotCount(t *testing.T) {
	s := newSavingServer(t, "rdb_bgsave_in_progress:1")
	s.waits(time.Second, "its snapshot")
	s.completeSnapshot()
	s.waits(time.Second, "its snapshot")
	s.set("rdb_bgsave_in_progress:0", "rdb_changes_since_last_save:0") // within the same second
	s.isSecureAfter(0)
}

func TestAnotherChildProcessIsNoRefusalOfASnapshot(t *testing.T) {
	for _, text := range []string{"ERR Background save already in progress", "ERR Another child process is active (AOF?): can't BGSAVE right now."} {
		s := newSavingServer(t)
		s.errs["BGSAVE"] = remote.ReplyError(text)
		s.waits(5*time.Second, "its snapshot")
		s.hasWarned(0)
	}
}

func TestAServerThatSavesNothingIsNotWaitedFor(t *testing.T) {
	s := newSavingServer(t, "rdb_bgsave_in_progress:1") // for a replica
	s.points = ""
	s.isSecureAfter(0)

	s = newSavingServer(t)
	s.errs["BGSAVE"] = remote.ReplyError("ERR")
	s.waits(time.Second, "a snapshot that succeeds")
	s.points = ""
	s.isSecureAfter(lastSavePause)
}

func TestAServerThatHidesItsSavePointsIsAskedForASnapshot(t *testing.T) {
	s := newSavingServer(t)
	s.errs["CONFIG"] = remote.ReplyError("ERR unknown command 'CONFIG'")
	s.waits(time.Second, "its snapshot")
	s.completeSnapshot()
	s.isSecureAfter(0)

	s = newSavingServer(t)
	s.errs = map[string]error{"CONFIG": remote.ReplyError("NOPERM no"), "BGSAVE": remote.ReplyError("ERR"), "PING": remote.ReplyError("MISCONF it cannot save")}
	s.waits(2*securePatience, "a snapshot that succeeds")
	s.errs["PING"] = nil
	s.isSecureAfter(lastSavePause)
}

func TestALostReplyToConfigDoesNotMeanThatNothingIsSaved(t *testing.T) {
	s := newSavingServer(t)
	s.errs["CONFIG"] = io.EOF
	if _, err := s.securing.Step(s.now, s.call); !errors.Is(err, io.EOF) {
		t.Fatalf("the error is %v", err)
	}
	s.errs["CONFIG"] = nil
	s.waits(time.Second, "its snapshot")
}

func TestWithoutBGSAVEOnlyASnapshotThatIsDueIsWaitedFor(t *testing.T) {
	for _, refusal := range []error{remote.ReplyError("NOPERM no"), libraryError("ERR unknown command 'BGSAVE'")} {
		s := newSavingServer(t)
		s.errs["BGSAVE"] = refusal
		s.waits(time.Minute, "permit BGSAVE")
		s.completeSnapshot()
		s.isSecureAfter(0)

		for _, points := range []string{"86400 1", "60 10000"} {
			s = newSavingServer(t)
			s.errs["BGSAVE"] = refusal
			s.points = points
			s.isSecureAfter(0)
			s.hasWarned(1)
		}

		s = newSavingServer(t)
		s.errs = map[string]error{"CONFIG": refusal, "BGSAVE": refusal}
		s.isSecureAfter(0)
	}
}

func TestAnAppendOnlyFileCountsOnlyWhenItIsCompleteAndSynced(t *testing.T) {
	for _, field := range []string{"aof_rewrite_in_progress", "aof_rewrite_scheduled", "rdb_bgsave_in_progress", "aof_pending_bio_fsync"} {
		s := newSavingServer(t, "aof_enabled:1", field+":1")
		s.waits(10*time.Second, "its append-only file")
		s.set(field + ":0")
		s.isSecureAfter(time.Second)
	}
	s := newSavingServer(t, "aof_enabled:1", "aof_last_write_status:err")
	s.waits(time.Minute, "cannot write")
	s.hasWarned(1)
}

func TestAReplicaInItsFullSyncLacksTheKeys(t *testing.T) {
	s := newSavingServer(t, "master_repl_offset:0", "slave0:ip=a,port=1,state=wait_bgsave,offset=0,lag=0")
	s.points = ""
	s.waits(time.Second, "its replicas")
	s.set("slave0:ip=a,port=1,state=online,offset=0,lag=0")
	s.waits(time.Second, "its replicas")
	s.set("slave0:ip=a,port=1,state=online,offset=14,lag=0", "slave1:ip=backup,port=0,state=send_bulk,offset=0,lag=0")
	s.isSecureAfter(0)
}

func TestAReplicaThatDisconnectsIsWaitedFor(t *testing.T) {
	leave := func() *savingServer {
		s := newSavingServer(t, "master_repl_offset:90", "slave0:ip=a,port=1,state=online,offset=70,lag=0")
		s.points = ""
		s.waits(time.Second, "its replicas")
		delete(s.info, "slave0")
		s.waits(time.Minute, "a:1, which has disconnected: bring it back")
		s.hasWarned(1)
		return s
	}
	for _, host := range []string{"a", "successor"} {
		s := leave()
		s.set("slave0:ip=" + host + ",port=1,state=online,offset=90,lag=0")
		s.isSecureAfter(0)
	}
	leave().isSecureAfter(securePatience)
}

func TestAReplicaThatLeavesWithTheKeysIsNotWaitedFor(t *testing.T) {
	s := newSavingServer(t, "master_repl_offset:90", "slave0:ip=a,port=1,state=online,offset=90,lag=0")
	s.waits(time.Second, "its snapshot")
	delete(s.info, "slave0")
	s.completeSnapshot()
	s.isSecureAfter(0)
}

func TestTheSweepWaitsForTheSnapshotOfAGiverWhileItAdvances(t *testing.T) {
	s := newSavingServer(t)
	for keys := range 10 {
		s.set(fmt.Sprint("current_save_keys_processed:", keys))
		if !s.securing.isSavingRecord(s.now, s.call) {
			t.Fatalf("the wait ends after %d steps", keys)
		}
		s.now = s.now.Add(recordPatience / 2)
	}
	if s.securing.isSavingRecord(s.now.Add(recordPatience), s.call) {
		t.Error("it waits for a snapshot that stands still")
	}
}

func TestAReplicaThatDisconnectsAfterALongCopyIsWaitedFor(t *testing.T) {
	s := newSavingServer(t, "master_repl_offset:90", "slave0:ip=a,port=1,state=send_bulk,offset=0,lag=0")
	s.points = ""
	s.waits(2*securePatience, "its replicas")
	delete(s.info, "slave0")
	s.waits(time.Minute, "which has disconnected")
	s.isSecureAfter(securePatience)
}

func TestSwitchWaitsForARewriteAfterAFailedWrite(t *testing.T) {
	s, needsRewrite := newSavingServer(t, "aof_enabled:1"), true
	disk := &Disk{Call: s.call, NeedsRewrite: func() bool { return needsRewrite }}
	disk.step(s.now)
	if waits := disk.step(s.now.Add(time.Minute)); waits.Code != state.AOFUnwritable {
		t.Errorf("before the rewrite, it waits for %+v", waits)
	}
	needsRewrite = false
	if waits := disk.step(s.now.Add(time.Minute)); !waits.IsZero() {
		t.Errorf("after the rewrite, it waits for %+v", waits)
	}
}
