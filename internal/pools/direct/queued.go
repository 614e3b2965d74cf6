package direct

import (
	"context"
	"fmt"
	"strings"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/redisconn"
)

// This file finds out whether a server permits commands that have no harmless use.

// mayCall is a script that returns whether its caller may execute the command in ARGV, on Redis 7 and later.
const mayCall = `local known, permitted = pcall(redis.acl_check_cmd, unpack(ARGV))
if redis.acl_check_cmd == nil or known and permitted then return 1 end
return 0`

// refusedInQueue is like refused, but executes none of the commands. A server checks a command's name and permissions when it queues
// it, so refusedInQueue sends them within a transaction, which ends with the connection. Without MULTI, it asks with a script.
func (a *Access) refusedInQueue(ctx context.Context, address string, tries []string) (names []string, _ error) {
	if len(tries) == 0 {
		return nil, nil
	}
	err := a.Do(ctx, address, func(client redisconn.Client) error {
		conn := client.Conn() // unlike the client, it never continues on another connection
		defer func() { _ = conn.Close() }()
		began, err := conn.Do(ctx, "MULTI").Text()
		if err != nil && !isRefusal(err) {
			return err
		}
		// One pipeline, because the client library gives a connection up after a replica's READONLY.
		replies := make([]*redis.Cmd, len(tries))
		_, _ = conn.Pipelined(ctx, func(pipe redis.Pipeliner) error { // the replies have the errors
			for i, try := range tries {
				if _, args := parseTry(try); began == "OK" {
					replies[i] = pipe.Do(ctx, args...)
				} else {
					replies[i] = pipe.Eval(ctx, mayCall, nil, args...)
				}
			}
			return nil
		})
		for i, try := range tries {
			name, _ := parseTry(try)
			err := replies[i].Err()
			lacks := IsUnsupported(err)
			if began != "OK" {
				lacks = replies[i].Val() == int64(0)
			}
			switch {
			case lacks:
				names = append(names, name)
			case err != nil && !isRefusal(err):
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		return nil
	})
	return names, err
}

// withKey returns a try for each command with the same arguments after KEY. names is separated by spaces.
func withKey(names, args string) (tries []string) {
	for name := range strings.FieldsSeq(names) {
		tries = append(tries, name+" KEY "+args)
	}
	return tries
}
