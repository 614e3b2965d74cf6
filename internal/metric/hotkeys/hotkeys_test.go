package hotkeys

import (
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"
	"unsafe"
)

// count records a command with one key.
func count(r *Recorder, now time.Duration, key []byte, bytes int) {
	if r.Due(bytes) {
		sample(r, now, key, bytes)
	}
}

// sample records a sample.
func sample(r *Recorder, now time.Duration, key []byte, bytes int) {
	weight := r.Weigh(now, bytes)
	var k Key
	k.Set(key)
	r.Add(now, &k, weight, weight*float64(bytes))
}

func newRecorder(seed uint64) *Recorder {
	r := &Recorder{}
	r.seed(seed)
	return r
}

// top returns the names and numbers of the keys with the highest numbers.
func top(r *Recorder, now time.Duration, by Measure) (names []string, numbers map[string]float64) {
	numbers = map[string]float64{}
	list, _ := Top([]Counts{r.Counts(now, by)}, by, nil)
	for i := range list {
		name, _ := list[i].Name()
		names = append(names, string(name))
		numbers[string(name)] = list[i].Of(by)
	}
	return names, numbers
}

// zipf chooses ranks whose probabilities are proportional to (rank+1)^-s, with the alias method of Walker and Vose.
type zipf []struct {
	share float32 // the probability to keep a rank, and not to take its alias
	alias uint32
}

func newZipf(s float64, n int) zipf {
	z, shares, sum := make(zipf, n), make([]float64, n), 0.0
	for i := range shares {
		shares[i] = math.Pow(float64(i+1), -s)
		sum += shares[i]
	}
	var small, large []int
	add := func(i int) {
		if z[i].share = float32(shares[i]); shares[i] < 1 {
			small = append(small, i)
		} else {
			large = append(large, i)
		}
	}
	for i := range shares {
		shares[i] *= float64(n) / sum
		add(i)
	}
	for len(small) > 0 && len(large) > 0 {
		s, l := small[len(small)-1], large[len(large)-1]
		small, large = small[:len(small)-1], large[:len(large)-1]
		z[s].alias = uint32(l)
		shares[l] -= 1 - shares[s]
		add(l)
	}
	return z
}

func (z zipf) next(random *rand.PCG) uint32 {
	bits := random.Uint64()
	i := uint32(bits >> 32 * uint64(len(z)) >> 32)
	if float32(uint32(bits))/(1<<32) < z[i].share {
		return i
	}
	return z[i].alias
}

// With a million keys and Zipf's law, almost all of the 20 most frequent keys are listed, in the time that a loop at
// full load takes for these commands.
func TestTopKeysOfZipfTraffic(t *testing.T) {
	const keys, commands, perSecond = 1_000_000, 10_000_000, 1_000_000
	random, z := rand.NewPCG(1, 1), newZipf(1.1, keys)
	r, truth := newRecorder(1), make([]int32, keys)
	for i := range commands {
		rank := z.next(random)
		truth[rank]++
		if r.Due(100) {
			sample(r, time.Duration(i)*time.Second/perSecond, []byte("key:"+strconv.Itoa(int(rank))), 100)
		}
	}
	names, numbers := top(r, commands/perSecond*time.Second, Commands)
	found := 0
	for rank, want := range truth[:20] {
		name := "key:" + strconv.Itoa(rank)
		got, listed := numbers[name]
		if !listed {
			continue
		}
		found++
		if off := got/float64(want) - 1; math.Abs(off) > 0.1 {
			t.Errorf("%s: %.0f commands, but there were %d (%+.1f %%)", name, got, want, 100*off)
		}
	}
	if found < 19 {
		t.Errorf("%d of the top 20 keys are listed, want at least 19: %v", found, names)
	}
}

func TestMemoryIsBounded(t *testing.T) {
	if size := 2 * int(unsafe.Sizeof(window{})); size != Memory {
		t.Errorf("two windows take %d bytes, but Memory is %d", size, Memory)
	}
	r := newRecorder(1)
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	key := make([]byte, 0, 100)
	for i := range 10_000_000 {
		key = strconv.AppendInt(append(key[:0], "key:"...), int64(i), 10)
		count(r, time.Duration(i)*10*time.Microsecond, key, 100)
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	if grown := int(after.HeapAlloc) - int(before.HeapAlloc); grown > Memory+64<<10 {
		t.Errorf("10 million keys take %d bytes, want at most %d", grown, Memory)
	}
	_, numbers := top(r, 100*time.Second, Commands)
	for name, n := range numbers {
		if n > 1000 {
			t.Errorf("%s had 1 command, but %.0f are listed", name, n)
		}
	}
	runtime.KeepAlive(r)
}

func TestFewCommandsAreCountedExactly(t *testing.T) {
	r := &Recorder{}
	for i := range 300 {
		count(r, time.Duration(i)*time.Millisecond, []byte{'a' + byte(i%3)}, 10*(i%3))
	}
	if _, got := top(r, time.Second, Commands); fmt.Sprint(got) != "map[a:100 b:100 c:100]" {
		t.Errorf("commands: %v", got)
	}
	if _, got := top(r, time.Second, Bytes); fmt.Sprint(got) != "map[b:1000 c:2000]" {
		t.Errorf("bytes: %v", got)
	}
}

// A large reply is rare among many small commands, but has more bytes than all others of its key together.
func TestLargeRepliesAreNotMissed(t *testing.T) {
	r, large := newRecorder(1), 0
	for i := range 5_000_000 {
		now := time.Duration(i) * time.Microsecond
		if i%100_000 == 99_999 {
			count(r, now, []byte("large"), 1<<20)
			large++
		}
		count(r, now, []byte("key:"+strconv.Itoa(i%1000)), 60)
	}
	names, numbers := top(r, 5*time.Second, Bytes)
	if got, want := numbers["large"], float64(large<<20); names[0] != "large" || math.Abs(got/want-1) > 0.01 {
		t.Errorf("the first key is %s, and large has %.0f bytes, want %.0f", names[0], got, want)
	}
}

func TestOnlyRecentTrafficCounts(t *testing.T) {
	r := &Recorder{}
	add := func(at time.Duration, key string, n int) {
		for range n {
			count(r, at, []byte(key), 0)
		}
	}
	add(7*time.Second, "old", 500)
	add(77*time.Second, "new", 10)
	for _, c := range []struct {
		now  time.Duration
		want string
		over time.Duration
	}{
		{107 * time.Second, "[old new]", 100 * time.Second},
		{132 * time.Second, "[new]", 65 * time.Second},
		{time.Hour + 7*time.Second, "[]", time.Minute},
	} {
		if names, _ := top(r, c.now, Commands); fmt.Sprint(names) != c.want {
			t.Errorf("after %v: %v, want %s", c.now, names, c.want)
		}
		if over := r.Counts(c.now).Over; over != c.over {
			t.Errorf("after %v: the counts cover %v, want %v", c.now, over, c.over)
		}
	}
}

func TestLongKeysAreToldApart(t *testing.T) {
	r, same := &Recorder{}, strings.Repeat("x", 1000)
	for range 3 {
		count(r, 0, []byte(same+"a"), 0)
	}
	count(r, 0, []byte(same+"b"), 0)
	list, _ := Top([]Counts{r.Counts(0, Commands)}, Commands, nil)
	if len(list) != 2 || list[0].Of(Commands) != 3 || list[1].Of(Commands) != 1 {
		t.Fatalf("got %d keys", len(list))
	}
	if name, missing := list[0].Name(); string(name) != same[:MaxName] || missing != 1001-MaxName {
		t.Errorf("name %q, %d bytes missing", name, missing)
	}
}

func TestTopAddsUpLoopsAndSelectsPrefix(t *testing.T) {
	var loops []Counts
	for i := range 3 {
		r := &Recorder{}
		for range i + 1 {
			count(r, 0, []byte("mine:1"), 10)
			count(r, 0, []byte("theirs:1"), 20)
		}
		loops = append(loops, r.Counts(0, Commands))
	}
	list, _ := Top(loops, Commands, []byte("mine:"))
	if len(list) != 1 || list[0].Of(Commands) != 6 || list[0].Of(Bytes) != 60 {
		t.Errorf("got %+v", list)
	}
}

func TestChoiceIsFair(t *testing.T) {
	chosen := map[string]int{}
	for range 10_000 {
		var c Choice
		for _, key := range []string{"a", "b", "c", "d"} {
			c.Offer([]byte(key))
		}
		name, _ := c.Name()
		chosen[string(name)]++
	}
	for key, n := range chosen {
		if n < 2000 || n > 3000 {
			t.Errorf("%s was chosen %d times of 10,000", key, n)
		}
	}
}

// BenchmarkCommand measures the mean time for a command at full load. Most commands are not sampled.
func BenchmarkCommand(b *testing.B) {
	random, z := rand.NewPCG(1, 1), newZipf(1.1, 1_000_000)
	ranks := make([]uint32, 1<<16)
	for i := range ranks {
		ranks[i] = z.next(random)
	}
	r, key := newRecorder(1), append(make([]byte, 0, 32), "user:session:"...)
	b.ReportAllocs()
	i := 0
	for b.Loop() {
		if i++; r.Due(100) {
			sample(r, time.Duration(i)*300, strconv.AppendUint(key[:13], uint64(ranks[i%len(ranks)]), 10), 100)
		}
	}
}

func TestWeightIsTheInverseOfTheProbability(t *testing.T) {
	for x := 0.001; x < 100; x *= 1.1 {
		if got, want := weightOf(x), -1/math.Expm1(-x); math.Abs(got/want-1) > 1e-7 {
			t.Errorf("weightOf(%g) = %g, want %g", x, got, want)
		}
	}
}
