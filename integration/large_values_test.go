package integration

import (
	"fmt"
	"sync"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// Large values are sent from the memory into which they were read. Each client sends everything before it reads, so the kernel's
// buffers fill up, and the rest must be copied before the next read.
func TestLargeValuesOfManyClientsArriveUnchangedAndInOrder(t *testing.T) {
	sizes := []int{16, 8 << 10, 18 << 10, 64 << 10, 48, 144 << 10, 300 << 10, mebibyte, 32 << 10, 3 * mebibyte}
	r := start(t, servers(startRedis(t, 2)...), loops(2), requestTimeout(testTimeout))
	value := func(client, i int) string { return repeat(sizes[i]/16, fmt.Sprintf("%08d%08d", client, i)) }
	var clients []*wire
	var senders sync.WaitGroup
	for client := range 6 {
		w, key := dial(t, r.Addr()), fmt.Sprint("large", client)
		clients = append(clients, w)
		senders.Go(func() {
			for i := range sizes {
				if err := w.write([]byte(array("SET", key, value(client, i)) + array("GET", key) + array("GET", key))); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	senders.Wait()
	for client, w := range clients {
		for i, size := range sizes {
			expect(t, "SET", w.next(), "+OK\r\n")
			for range 2 {
				if got := w.next(); got != fmt.Sprintf("$%d\r\n%s\r\n", size, value(client, i)) {
					t.Fatalf("client %d gets another value than its own of %d bytes: %.60q", client, size, got)
				}
			}
		}
	}
}

func TestARequestOfTheLargestSizeTakesAtMostThreeTimesItsMemory(t *testing.T) {
	tier.Long(t)
	tier.Linux(t)
	const size = 63 * mebibyte
	server := redistest.Start(t)
	r := startProcess(t, servers(server), requestTimeout(testTimeout))
	w := dial(t, r.Addr())
	expect(t, "a small value", w.do("SET", "k", "v"), "+OK\r\n")
	before := peakKiB(t, r.Pid())
	value := repeat(size/9, "abcdefghi")
	expect(t, "SET", w.do("SET", "k", value), "+OK\r\n")
	if grown := peakKiB(t, r.Pid()) - before; grown > 3*size>>10 {
		t.Errorf("Ringmain took %d MiB more", grown>>10)
	}
	if execute(t, server, "GET", "k") != value {
		t.Error("the server has another value")
	}
}
