package misfit

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"testing"

	"ringmain/internal/command"
)

func TestTokensOfLockLibrariesAreRecognised(t *testing.T) {
	const alphabet = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	random := rand.NewChaCha8([32]byte{})
	for range 5000 {
		b, laravel := make([]byte, 16), make([]byte, 16)
		random.Read(b)
		for i := range laravel {
			laravel[i] = alphabet[int(b[i])%len(alphabet)]
		}
		uuid := fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
		for _, token := range []string{string(laravel), uuid, hex.EncodeToString(b), base64.StdEncoding.EncodeToString(b), base64.RawURLEncoding.EncodeToString(b)} {
			if !IsToken([]byte(token)) {
				t.Fatalf("%s is no token", token)
			}
		}
	}
}

func TestCachedValuesAreNoTokens(t *testing.T) {
	for _, value := range []string{"", "0", "pending", "1736413200123456789", "2027-01-09T12:00:00Z", "user-12345-profile", "ProcessingOrderNow2", "processed_order_v2_done",
		"IN_PROGRESS_SINCE_TODAY", `{"value":"a1B2c3D4e5F6g7H8"}`, `s:16:"a1B2c3D4e5F6g7H8";`, "\x80\x05\x95a1B2c3D4e5F6g7H8.", "a cached sentence with 2 words"} {
		if IsToken([]byte(value)) {
			t.Errorf("%q is a token", value)
		}
	}
}

func TestPatternsInRefusalsMatchTheirKeys(t *testing.T) {
	for _, c := range []struct{ key, got, want string }{
		{key: "app_cache_tag:users:entries", got: TagPattern([]byte("app_cache_tag:users:entries")), want: LaravelTags},
		{key: SymfonyTagKeys[0], got: TagPattern([]byte(SymfonyTagKeys[0])), want: SymfonyTags},
		{key: SymfonyTagKeys[3], got: TagPattern([]byte(SymfonyTagKeys[3])), want: SymfonyTags},
		{key: "bull:mail:wait", got: QueuePattern([]byte("bull:mail:wait")), want: "bull*"},
		{key: "app:77:queues:default", got: QueuePattern([]byte("app:77:queues:default")), want: "app:*:queues*"},
		{key: "inbox:17", got: QueuePattern([]byte("inbox:17")), want: "inbox:*"},
		{key: ":1:order:17:pay", got: Like([]byte(":1:order:17:pay")), want: ":1:order:*:pay"},
		{key: ":1:17", got: Like([]byte(":1:17")), want: ":1:17"},
		{key: "a b,*", got: Like([]byte("a b,*")), want: "a?b?[*]"},
	} {
		if c.got != c.want || !command.NewGlob(c.got).Matches([]byte(c.key)) {
			t.Errorf("%q gets %q, want %q", c.key, c.got, c.want)
		}
	}
	for _, key := range []string{"tags:users", "my:entries", "tag:users"} {
		if got := TagPattern([]byte(key)); got != "" || command.NewGlob(SymfonyTags).Matches([]byte(key)) {
			t.Errorf("%q gets %q", key, got)
		}
	}
}
