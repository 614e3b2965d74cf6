package main

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/rueidis"
)

// countThroughSentinels increments the key name with rueidis in Sentinel mode, until the process is killed. It only returns if the
// client cannot start.
func countThroughSentinels(name string, sentinels []string) error {
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: sentinels, ClientName: name, Sentinel: rueidis.SentinelOption{MasterSet: "mymaster"}})
	if err != nil {
		return err
	}
	for pace := time.Tick(200 * time.Millisecond); ; <-pace {
		if err := c.Do(context.Background(), c.B().Incr().Key(name).Build()).Error(); err != nil {
			fmt.Println(err)
		}
	}
}
