package driver

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func TestALongRequestIsCopiedAboutOnceWhileItsBufferGrows(t *testing.T) {
	for length := 100 << 10; length < 512<<20; length += length / 7 {
		for _, announced := range []int{0, length} {
			copied, kept := 0, MinInput
			for kept < length {
				size := grownSize(kept, SmallChunk, announced)
				if size < kept+SmallChunk || size > maxGrowth*(kept+SmallChunk)+LargeChunk {
					t.Fatalf("with %d of %d announced bytes, the next buffer has %d", kept, announced, size)
				}
				copied += kept
				kept = size
			}
			most := 2 * length
			if announced > 0 && length > 4<<20 {
				most = length / 2
			}
			if copied > most {
				t.Errorf("of %d bytes, with %d announced, %d are copied", length, announced, copied)
			}
		}
	}
}

func TestOutputsShareOnlyLongPartsOfKeptInput(t *testing.T) {
	var p Buffers
	in := make([]byte, 4<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(in)
	p.Share(in)
	for _, c := range []struct {
		name   string
		b      []byte
		shared bool
	}{
		{"most of the input", in[5 : 5+3<<20+LargeChunk], true},
		{"a small part of it", in[:1<<20], false},
		{"other bytes", bytes.Clone(in), false},
	} {
		var o Output
		o.Append(&p, []byte("before"))
		o.Append(&p, c.b)
		o.Append(&p, []byte("after"))
		var sent []byte
		shared := false
		for o.Size() > 0 {
			b := o.First()
			_, isPart := offsetIn(in, b)
			shared = shared || isPart || &b[0] == &c.b[0]
			sent = append(sent, b...)
			o.Drop(&p, len(b))
		}
		if shared != c.shared || string(sent) != "before"+string(c.b)+"after" {
			t.Errorf("%s: shared is %v, and %d bytes are sent for %d", c.name, shared, len(sent), len(c.b))
		}
	}
	if p.Lent() != 0 {
		t.Errorf("%d bytes are still in use", p.Lent())
	}
	for _, list := range p.free {
		for _, b := range list {
			if _, isPart := offsetIn(in, b); isPart {
				t.Fatal("the pool reuses a part of the input")
			}
		}
	}
}
