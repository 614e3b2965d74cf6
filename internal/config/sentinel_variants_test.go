package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// listenersLike returns the listeners with these settings, on the ports from 1. The words TLS, BOTH, CERT and OPEN stand for further settings.
func listenersLike(settings ...string) (list []Listener) {
	for i, text := range settings {
		l := Listener{Address: fmt.Sprint("127.0.0.1:", i+1)}
		for word := range strings.FieldsSeq(text) {
			switch key, value, _ := strings.Cut(word, "="); key {
			case "TLS":
				l.Secure.On = true
			case "BOTH":
				l.Secure.On, l.Secure.Optional = true, true
			case "CERT":
				l.Secure.On, l.Secure.ClientCAFile = true, "ca.pem"
			case "OPEN":
				l.Address = fmt.Sprint(":", i+1)
			case "pool":
				l.Pool = value
			case "names":
				l.SentinelNames = strings.Split(value, ",")
			default:
				l.Mode = word
			}
		}
		list = append(list, l)
	}
	return list
}

// withListeners returns a configuration with the pool main and listenersLike these settings.
func withListeners(t *testing.T, settings ...string) *Config {
	c := mustParse(t, "listeners: ['127.0.0.1:1'"+onlyPool)
	c.Listeners = listenersLike(settings...)
	return c
}

func TestNamedListenersGetVariantsWithTheSameKeysAndReach(t *testing.T) {
	for listeners, want := range map[string]string{
		"replica; ; sentinel":                                   "map[1:map[replica:0]]",
		"; replica pool=main; sentinel":                         "map[0:map[replica:1]]",
		"OPEN; replica; sentinel":                               "map[0:map[]]",
		"; replica TLS; sentinel":                               "map[0:map[]]",
		"TLS; replica; replica TLS; sentinel TLS":               "map[0:map[replica:2]]",
		"; TLS; sentinel":                                       "map[0:map[]]",
		"; TLS; replica TLS; replica; sentinel TLS":             "map[0:map[replica:3 tls:1 tls replica:2]]",
		"OPEN; TLS; TLS OPEN; sentinel TLS":                     "map[0:map[tls:2]]",
		"pool=main; TLS pool=other; sentinel TLS":               "map[0:map[] 1:map[]]",
		"names=a; TLS names=b; sentinel TLS":                    "map[0:map[] 1:map[]]",
		"TLS; TLS names=a,b; names=b,a; sentinel TLS":           "map[0:map[] 2:map[tls:1]]",
		"names=a; names=b; replica; replica; TLS; sentinel TLS": "map[0:map[replica:2 tls:4] 1:map[replica:3]]",

		"names=a; ; replica; sentinel":             "map[0:map[replica:2] 1:map[]]",
		"BOTH; replica BOTH; sentinel BOTH":        "map[0:map[replica:1]]",
		"TLS; replica BOTH; sentinel BOTH":         "map[0:map[replica:1]]",
		"BOTH; replica; sentinel BOTH":             "map[0:map[replica:1 tls:0]]",
		"BOTH; replica TLS; sentinel BOTH":         "map[0:map[tls:0 tls replica:1]]",
		"TLS names=a; BOTH names=a; sentinel BOTH": "map[1:map[tls:0]]",
	} {
		c := mustParse(t, "listeners: ['127.0.0.1:1'"+onlyPool)
		c.Listeners = listenersLike(strings.Split(listeners, ";")...)
		if got := fmt.Sprint(c.SentinelVariants()); got != want {
			t.Errorf("%s\ngot %s, want %s", listeners, got, want)
		}
	}
}

func TestOnlyAPairWithAndWithoutTLSSharesNames(t *testing.T) {
	for listeners, isValid := range map[string]bool{
		"names=a; TLS names=a":                      true,
		"names=a; names=a":                          false,
		"names=a; TLS names=a,b":                    false,
		"names=a; TLS names=a; TLS names=a":         false,
		"names=a pool=main; TLS names=a pool=other": false,
	} {
		c, v := mustParse(t, "listeners: ['127.0.0.1:1'"+onlyPool), &validator{}
		c.Listeners = listenersLike(strings.Split(listeners+"; sentinel", ";")...)
		if v.sentinelListeners(c); (len(v.problems) == 0) != isValid {
			t.Errorf("%s: %v", listeners, v.problems)
		}
	}
}

func TestMistakesWithReplicaListenersNameTheCure(t *testing.T) {
	for replica, want := range map[string]string{
		"address: 'unix:/a'":                          "a replica needs a port",
		"address: '127.0.0.1:2', sentinel_names: [a]": "move this to the listener for the master",
	} {
		if got, c := messagesOf("listeners: ['127.0.0.1:1', " + aSentinel + ", {mode: replica, " + replica + "}" + onlyPool); c != nil || !strings.Contains(got, want) {
			t.Errorf("%s\ngot %s, want an error with %q", replica, got, want)
		}
	}
	for sentinel, want := range map[string]int{"": 1, ", " + aSentinel: 0} {
		c := mustParse(t, "listeners: ['127.0.0.1:1', {address: '127.0.0.1:2', mode: Replica}"+sentinel+onlyPool)
		if got := strings.Count(fmt.Sprint(c.Warnings), "lists this replica"); got != want {
			t.Errorf("with %q: %v", sentinel, c.Warnings)
		}
	}
}

func TestListenerAddedAfterANamedOneTakesNoneOfItsVariants(t *testing.T) {
	for first, added := range map[string]string{"names=a": "", "": "names=a"} {
		for at := 1; at <= 4; at++ {
			c := withListeners(t, slices.Insert([]string{first, "replica", "TLS", "sentinel BOTH"}, at, added)...)
			if got := c.SentinelVariants()[0]; !has(got, VariantReplica) || !has(got, VariantTLS) {
				t.Errorf("with %q at %d, %q has the variants %v", added, at, first, got)
			}
		}
	}
}
