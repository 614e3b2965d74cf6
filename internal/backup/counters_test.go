package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// firstCounters is in format 1, which all later releases must read.
const firstCounters = "ringmain counters 1\ncounter 0 \"counter:a b\" 4711\ncounter 3 \"\\xff\\n\\\"\" -9223372036854775808\ncounter 0 \"gone\" -\nfence 93\n"

func TestCountersOfFormat1AreRead(t *testing.T) {
	var got []any
	fence, err := readCounters(strings.NewReader(firstCounters), func(database int, key string, value *int64) error {
		if got = append(got, database, key); value != nil {
			got = append(got, *value)
		}
		return nil
	})
	if want := []any{0, "counter:a b", int64(4711), 3, "\xff\n\"", int64(-1 << 63), 0, "gone"}; err != nil || fence != 93 || !slices.Equal(got, want) {
		t.Errorf("got %q, %d, %v", got, fence, err)
	}
}

func ignoreCounter(int, string, *int64) error { return nil }

func TestCutOffCountersAreRefused(t *testing.T) {
	for n := range len(firstCounters) {
		if _, err := readCounters(strings.NewReader(firstCounters[:n]), ignoreCounter); !errors.Is(err, errBadCounters) {
			t.Errorf("%q gives %v", firstCounters[:n], err)
		}
	}
}

func FuzzAcceptedCountersSurviveAnotherRound(f *testing.F) {
	f.Add(firstCounters)
	f.Add("ringmain counters 1\ncounter 0  1\ncounter -1 \"\" 1\nfence -1\n")
	rewrite := func(text string) (string, error) {
		var b strings.Builder
		err := writeCounters(&b, func(write CounterFunc) (int64, error) { return readCounters(strings.NewReader(text), write) })
		return b.String(), err
	}
	f.Fuzz(func(t *testing.T, text string) {
		once, err := rewrite(text)
		if err != nil || len(once) > maxCounterLine {
			return
		}
		if twice, err := rewrite(once); err != nil || twice != once || strings.Count(once, "\n") != strings.Count(text, "\n") {
			t.Errorf("%q becomes %q, and then %q (%v)", text, once, twice, err)
		}
	})
}

func FuzzAnyKeyOfACounterIsReadBack(f *testing.F) {
	f.Add(uint16(1), "a \"\n\x00\xff\u00e4", int64(-1))
	f.Fuzz(func(t *testing.T, database uint16, key string, value int64) {
		key = key[:min(len(key), 1024)]
		text := fmt.Sprintf("%s\n%sfence 0\n", countersHeader, appendCounter(nil, int(database), key, &value))
		var got []any
		_, err := readCounters(strings.NewReader(text), func(database int, key string, value *int64) error {
			got = append(got, database, key, *value)
			return nil
		})
		if err != nil || !slices.Equal(got, []any{int(database), key, value}) {
			t.Errorf("%q gives %q, %v", text, got, err)
		}
	})
}

// madeUpQuorum has n counters with long keys. Its first attempts fail after the last counter.
func madeUpQuorum(name string, n, failures int) Quorum {
	return Quorum{Name: name, Servers: []string{"127.0.0.1:1"}, Read: func(_ context.Context, found CounterFunc) (string, int64, error) {
		for i := range n {
			if err := found(0, fmt.Sprintf("%01000d", i), new(int64(i))); err != nil {
				return "", 0, err
			}
		}
		if failures--; failures >= 0 {
			return "", 0, errors.New("its servers are down")
		}
		return "id of " + name, 7, nil
	}}
}

// countersAt returns the number of counters for a quorum.
func countersAt(t *testing.T, path, quorum string, stdin []byte) (n int, _ error) {
	finder := Finder{Stdin: bytes.NewReader(stdin), Report: func(string) {}}
	defer finder.Close()
	c, err := finder.FindCounters(t.Context(), path, quorum)
	if err == nil {
		_, err = c.Read(t.Context(), func(int, string, *int64) error { n++; return nil })
	}
	return n, err
}

func TestArchiveHasCountersOfAnySizeAlsoAfterAFailedAttempt(t *testing.T) {
	var archive bytes.Buffer
	job := Job{Archive: &archive, Wait: time.Minute, Report: func(string) {}, Quorums: []Quorum{madeUpQuorum("large", 4200, 1), madeUpQuorum("small", 9, 0)}}
	m, err := Save(t.Context(), job)
	if err != nil || m.Quorums[0].Pieces != 2 {
		t.Fatalf("got %+v, %v", m, err)
	}
	for name, want := range map[string]int{"large": 4200, "small": 9} {
		if n, err := countersAt(t, "-", name, archive.Bytes()); n != want || err != nil {
			t.Errorf("%s: got %d, %v", name, n, err)
		}
	}
}

func TestMissedQuorumLeavesNoFileAndGetsNoOtherCounters(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "b")
	job := Job{Dir: dir, Report: func(string) {}, Quorums: []Quorum{madeUpQuorum("down", 100, 9)}}
	if _, err := Save(t.Context(), job); err == nil || exists(dir) {
		t.Fatalf("a backup of nothing gives %v", err)
	}
	job.Quorums = append(job.Quorums, madeUpQuorum("up", 1, 0))
	if m, err := Save(t.Context(), job); err != nil || len(m.QuorumsMissed) != 1 {
		t.Fatalf("got %+v, %v", m, err)
	}
	if files, _ := os.ReadDir(dir); len(files) != 2 {
		t.Errorf("the folder has %v", files)
	}
	for name, want := range map[string]string{"down": "could not be read then", "third": "one of up, down"} {
		if _, err := countersAt(t, dir, name, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}

func TestBackupOfAPoolIsCompleteWithoutAnOptionalQuorum(t *testing.T) {
	job := Job{Dir: t.TempDir(), Report: func(string) {}, Quorums: []Quorum{madeUpQuorum("down", 1, 9), madeUpQuorum("up", 1, 0), madeUpQuorum("needed", 1, 9)}}
	job.Quorums[0].IsOptional, job.Quorums[1].IsOptional = true, true
	dir, err := job.claim(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer dir.discard()
	m := &Manifest{Files: []File{{}}}
	if err := job.saveQuorums(t.Context(), dir, m); err != nil || len(m.Quorums) != 1 || len(m.QuorumsMissed) != 1 || !slices.Equal(m.QuorumsLeftOut, []string{"down"}) {
		t.Errorf("got %+v, %v", m, err)
	}
}

func TestChangedCounterIsNoticed(t *testing.T) {
	dir := t.TempDir()
	if _, err := Save(t.Context(), Job{Dir: dir, Report: func(string) {}, Quorums: []Quorum{madeUpQuorum("safe", 3, 0)}}); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "safe.counters")
	text, _ := os.ReadFile(path)
	if err := os.WriteFile(path, bytes.Replace(text, []byte(" 2\n"), []byte(" 1\n"), 1), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := countersAt(t, dir, "renamed", nil); err == nil || !strings.Contains(err.Error(), "checksum") {
		t.Errorf("got %v", err)
	}
}

func TestSeriesKeepsTheLastCountersOfEachQuorum(t *testing.T) {
	withSeries(t, 1, func(s *dailySeries) {
		s.quorum = "old"
		s.day(100)
		lastOfOld := s.day(100).Dir
		s.quorum = missedQuorum
		s.day(100)
		s.has(lastOfOld, s.day(100).Dir)
		s.quorum = "started over"
		s.day(100)
		added := s.day(100)
		s.has(lastOfOld, added.Dir)
		if !slices.Equal(added.LastOfQuorum, []string{lastOfOld}) {
			t.Errorf("got %q", added.LastOfQuorum)
		}
	})
}

func TestRepeatedAttemptsPushNoEarlierDaysOut(t *testing.T) {
	withSeries(t, 3, func(s *dailySeries) {
		s.quorum = missedQuorum
		first, second := s.day(100).Dir, s.day(100).Dir
		s.now(100)
		s.now(100)
		s.has(first, second, s.now(100).Dir)
	})
}
