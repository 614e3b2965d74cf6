package driver

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

// Outputs get parts of the input, other bytes and whole pieces, and send random amounts. They must have the same bytes as plain
// slices, although the input area is overwritten as early as it may be.
func TestOutputsKeepTheirBytesWhenTheInputAreaIsReused(t *testing.T) {
	source := make([]byte, 2*maxInput)
	_, _ = rand.NewChaCha8([32]byte{}).Read(source)
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		some := func(n int) []byte { return source[r.IntN(maxInput):][:n] }
		var p Buffers
		outputs, want := make([]Output, 3), make([][]byte, 3)
		send := func(i, n int) {
			for o := &outputs[i]; n > 0; {
				b := o.First()[:min(n, len(o.First()))]
				if !bytes.HasPrefix(want[i], b) {
					t.Fatalf("seed %d: output %d has wrong bytes", seed, i)
				}
				want[i], n = want[i][len(b):], n-len(b)
				o.Drop(&p, len(b))
			}
		}
		borrowed := 0
		for range 400 {
			i := r.IntN(len(outputs))
			switch o := &outputs[i]; r.IntN(8) {
			default:
				in := p.Input(r.IntN(300 << 10))
				p.Filled(copy(in, some(len(in))))
				length := []int{1 + r.IntN(len(in)), LargeChunk, 100}[r.IntN(3)] // LargeChunk: like a buffer of the pool
				b := in[r.IntN(len(in)-length+1):][:length]
				want[i] = append(want[i], b...)
				o.Append(&p, b)
			case 0:
				b := some(1 + r.IntN(20<<10))
				want[i] = append(want[i], b...)
				o.Adopt(&p, [][]byte{bytes.Clone(b)})
			case 1, 2:
				send(i, min(o.Size(), r.IntN(400<<10)))
			case 3:
				borrowed += p.Borrowed()
				area := p.input
				if r.IntN(20) == 0 {
					p.FreeUnused()
				} else {
					p.Settle()
				}
				clear(area)
			}
			if size := outputs[0].Size() + outputs[1].Size() + outputs[2].Size(); p.Lent() < size || len(p.input) > maxInput {
				t.Fatalf("seed %d: %d bytes of output count as %d, and the input area has %d", seed, size, p.Lent(), len(p.input))
			}
		}
		for i := range outputs {
			send(i, len(want[i]))
		}
		if p.Lent() != 0 || borrowed == 0 {
			t.Errorf("seed %d: %d bytes are still lent, and %d were borrowed", seed, p.Lent(), borrowed)
		}
	}
}
