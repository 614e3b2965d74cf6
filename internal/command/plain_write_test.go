package command

import (
	"bytes"
	"testing"
)

func TestPlainWritesAreExactlyTheListedForms(t *testing.T) {
	const ok, count, other = "OK", "a count", "no plain write"
	for request, want := range map[string]string{
		"SET k v": ok, "set k v ex 10": ok, "SET k v PX 1": ok, "SET k v EXAT 1": ok, "SET k v pxat 99999999999999": ok,
		"SETEX k 1 v": ok, "PSETEX k 1 v": ok, "MSET a 1": ok, "MSET a 1 b 2": ok,
		"DEL a": count, "DEL a b": count, "UNLINK a b": count, "EXPIRE k 10": count, "EXPIRE k -1": count, "PEXPIRE k 0": count,

		"SET k": other, "SET k v NX": other, "SET k v XX": other, "SET k v GET": other, "SET k v KEEPTTL": other, "SET k v EX": other,
		"SET k v NX GET": other, "SET k v EX 1 NX": other, "SET k v IFEQ 1": other, "SET k v EX 1 PX 1": other,
		"SET k v EX 0": other, "SET k v PX -1": other, "SET k v EX 1.5": other, "SET k v EX +1": other, "SET k v EX 01": other,
		"SET k v EX 9223372036854775": other, "SET k v PX 9223372036854775807": other,
		"SETEX k 0 v": other, "SETEX k v 1": other, "PSETEX k -5 v": other, "SETEX k 1": other, "MSET a 1 b": other, "DEL": other,
		"EXPIRE k 1 NX": other, "PEXPIRE k 1 GT": other, "EXPIRE k x": other, "EXPIRE k -9223372036854776": other,
		"EXPIREAT k 1": other, "PERSIST k": other, "SETNX k v": other, "MSETNX a 1": other, "GETDEL k": other, "INCR k": other, "GET k": other,
	} {
		args := bytes.Fields([]byte(request))
		got := other
		if w, plain := Lookup(args).PlainWrite(args); plain && w.Counts {
			got = count
		} else if plain {
			got = ok
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", request, got, want)
		}
	}
}
