package config

import (
	"strings"
	"testing"
)

func TestMistakesInARotationOrWithOptionalTLSNameTheCure(t *testing.T) {
	for listener, want := range map[string]string{
		"mode: sentinel, auth: {previous_password: a}":                                        "add the new one",
		"mode: sentinel, auth: {password: a, previous_password: b, previous_password_env: C}": "give only one of previous_password",
		"tls: {cert_file: a, key_file: b, client_ca_file: c, optional: true}":                 "without a certificate",
	} {
		if got, c := messagesOf("listeners: ['127.0.0.1:1', {address: ':2', " + listener + "}" + onlyPool); c != nil || !strings.Contains(got, want) {
			t.Errorf("%s\ngot %s, want an error with %q", listener, got, want)
		}
	}
}

func TestPreviousPasswordMayEqualThePasswordAndNeedsNoNewConnections(t *testing.T) {
	t.Setenv("SECRET", "a long enough secret")
	const file = "topology: {sole_proxy: true}\nusers: [{name: a, access: read, password_env: SECRET}]\n" +
		"pools: {main: {managed: true, nodes: ['h:1'], auth: {password_env: SECRET}}}"
	before, after := mustParse(t, file), mustParse(t, strings.ReplaceAll(file, "SECRET", "SECRET, previous_password_env: SECRET"))
	if replaced := before.ReplacedPools(after); len(after.Warnings) != len(before.Warnings) || len(replaced) > 0 {
		t.Errorf("the warnings are %v, and %v is replaced", after.Warnings, replaced)
	}
}
