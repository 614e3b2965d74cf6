package app

import (
	"net"
	"sync"
	"testing"
	"time"
)

func TestSilentClientCountsAsPlainAndIsNotDropped(t *testing.T) {
	for name, f := range map[string]*firstBytes{"after the timeout": {limit: 2, timeout: time.Millisecond}, "at the limit": {limit: 1, timeout: time.Hour}} {
		t.Run(name, func(t *testing.T) {
			l, err := listen("127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			plain := make(chan *netClient, 2)
			var serving sync.WaitGroup
			serving.Go(func() {
				_ = l.Serve(func(c *netClient) {
					f.await(c, func(c *netClient) { c.Refuse(nil) }, func(c *netClient) { plain <- c })
				}, func(error) {})
			})
			defer func() {
				_ = l.Close()
				serving.Wait()
				f.finish()
				for range len(plain) {
					(<-plain).Refuse(nil)
				}
			}()
			peers := map[string]net.Conn{}
			for range 2 {
				c, err := net.Dial("tcp", l.Addr())
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				peers[c.LocalAddr().String()] = c
			}
			select {
			case c := <-plain:
				defer c.Refuse(nil)
				_, _ = peers[c.RemoteAddr()].Write([]byte{0x16})
				if hasInput, err := c.OffersTLS(t.Context()); !hasInput {
					t.Errorf("its later input cannot be read: %v", err)
				}
			case <-time.After(time.Minute):
				t.Error("no client is passed on")
			}
		})
	}
}
