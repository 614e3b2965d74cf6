package main

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/rueidis"
)

// countThroughSentinels increments the key name with rueidis in Sentinel mode, until the process is killed. It only returns if the
// client cannot start. It has the default settings, except that "rueidis-keepalive" pings its sentinel, and so notices a silent one,
// and that "rueidis-replica" reads from a replica before each increment.
func countThroughSentinels(name string, sentinels []string) error {
	options := rueidis.ClientOption{InitAddress: sentinels, ClientName: name, Sentinel: rueidis.SentinelOption{MasterSet: "mymaster"}}
	if name == "rueidis-keepalive" {
		options.Sentinel.Dialer.KeepAlive = time.Second
	}
	if name == "rueidis-replica" {
		options.SendToReplicas = func(c rueidis.Completed) bool { return c.IsReadOnly() }
	}
	c, err := rueidis.NewClient(options)
	if err != nil {
		return err
	}
	for pace := time.Tick(200 * time.Millisecond); ; <-pace {
		if options.SendToReplicas != nil {
			if err := c.Do(context.Background(), c.B().Exists().Key(name).Build()).Error(); err != nil {
				fmt.Println(err)
				continue
			}
		}
		if err := c.Do(context.Background(), c.B().Incr().Key(name).Build()).Error(); err != nil {
			fmt.Println(err)
		}
	}
}
