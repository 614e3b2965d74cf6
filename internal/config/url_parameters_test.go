package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestParametersOfURLsEqualTheSettingsThatTheyStandFor(t *testing.T) {
	const plain, secure = "nodes: ['h:6379']", "nodes: ['h:6379'], tls: "
	const login = plain + ", auth: {username: u, password: 'hunter2 &@'}"
	ca, err := authority(t).Write(t.TempDir(), "ca")
	if err != nil {
		t.Fatal(err)
	}
	for url, same := range map[string]string{
		"redis://h?":                                       plain,
		"redis://h/?family=0&protocol=resp3&":              plain,
		"redis://h?ssl=False&ssl_cert_reqs=none":           plain,
		"redis://h?db=3":                                   plain + ", database: 3",
		"redis://h/3?Database=3":                           plain + ", database: 3",
		"redis://h?username=u&password=hunter2+%26%40":     login,
		"redis://u@h?password=hunter2+%26%40":              login,
		"redis://:hunter2%20&%40@h?user=u":                 login,
		"unix:///r.sock?db=1":                              "nodes: ['unix:///r.sock'], database: 1",
		"unix:/r.sock?db=1&protocol=2":                     "nodes: ['unix:/r.sock'], database: 1",
		"redis://h?ssl=true":                               secure + "true",
		"rediss://h/0?ssl_cert_reqs=CERT_REQUIRED":         secure + "true",
		"rediss://h?skip_verify=false&sni=cache.example":   secure + "{server_name: cache.example}",
		"rediss://h?ssl_cert_reqs=none":                    secure + "{verify: none}",
		"rediss://h?skip_verify=true":                      secure + "{verify: none}",
		"rediss://h?verifyPeer=NONE":                       secure + "{verify: none}",
		"rediss://h?tls[rejectUnauthorized]=false":         secure + "{verify: none}",
		"rediss://h/#insecure":                             secure + "{verify: none}",
		"rediss://h?ssl_ca_certs=" + ca:                    secure + "{ca_file: " + ca + "}",
		"rediss://h?ssl_check_hostname=0&cafile=" + ca:     secure + "{verify: ca, ca_file: " + ca + "}",
		"rediss://h?ssl_cert_reqs=0&ssl_check_hostname=no": secure + "{verify: none}",
	} {
		got, err := Parse("f", []byte("pools: {main: {nodes: ['"+url+"']}}"))
		want, errWant := Parse("f", []byte("pools: {main: {"+same+"}}"))
		if err != nil || errWant != nil {
			t.Errorf("%s: %v, %v", url, err, errWant)
			continue
		}
		shown := fmt.Sprint(got.Tree(), got.Warnings, got.Notes)
		if strings.Contains(shown, "hunter2") || strings.Contains(shown, "pose as the server") != strings.Contains(same, "none") {
			t.Errorf("%s shows %s", url, shown)
		}
		if fmt.Sprint(got.Tree()) != fmt.Sprint(want.Tree()) || got.Pools["main"].Auth.Password.Reveal() != want.Pools["main"].Auth.Password.Reveal() {
			t.Errorf("%s:\ngot  %v\nwant %v", url, got.Tree(), want.Tree())
		}

		inline, err := Inline{Nodes: []string{url}}.Load()
		if err != nil {
			t.Fatal(err)
		}
		t.Setenv(serverPasswordVariable, "hunter2")
		printed, err := Parse("f", []byte(InlineText(inline)))
		if err != nil || printed.Pools["main"].Secure != want.Pools["main"].Secure {
			t.Errorf("%s is printed as\n%s%v", url, InlineText(inline), err)
		}
	}
}

func TestParametersThatTuneAClientLibraryAreLeftOutWithANote(t *testing.T) {
	cfg, err := Parse("f", []byte("pools: {main: {nodes: [rediss://h:1/0?socket_timeout=5&poolSize=9&family=6&ssl_check_hostname=false]}}"))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"socket_timeout", "poolSize", "family", "checks the host name"} {
		if !strings.Contains(fmt.Sprint(cfg.Notes), want) {
			t.Errorf("the notes lack %s: %v", want, cfg.Notes)
		}
	}
	if verify := cfg.Pools["main"].Secure.Verify; verify != "" {
		t.Errorf("verify is %s", verify)
	}
}

func TestQuestionMarkInTheNameOfASocketIsPartOfIt(t *testing.T) {
	for _, address := range []string{"unix:/run/what?.sock", "unix:///run/what?.sock", "unix:/run/a?b=c"} {
		cfg, err := Inline{Nodes: []string{address}}.Load()
		if err != nil || cfg.Pools["main"].Nodes[0].Address != address {
			t.Errorf("%s: %v", address, err)
		}
	}
}

func TestParametersThatCannotBeLeftOutAreRefusedWithTheCause(t *testing.T) {
	for pool, want := range map[string]string{
		"['redis://:hunter2@h?keyPrefix=app']":                       "key_prefix",
		"['redis://:hunter2@h?sentinelMasterId=m']":                  "discovery: sentinel",
		"['redis://:hunter2@h?addr=b:1']":                            "a node of its own",
		"['rediss://:hunter2@h?ssl_ciphers=HIGH']":                   "unknown parameter ssl_ciphers",
		"['unix:///r.sock?colour=red']":                              "unknown parameter colour",
		"['redis://h?password=a&hunter2=b']":                         "parameter 2 of the URL is unknown",
		"['redis://h?hunter2']":                                      "parameter 1 of the URL is unknown",
		"['redis://:a?hunter2@h']":                                   "%3F",
		"['redis://h?password=hunter2%']":                            "%25",
		"['redis://h?timeout=1 b:1']":                                "a space",
		"['redis://:hunter2@h?password=hunter22']":                   "contradicts",
		"['redis://h?username=u']":                                   "no password",
		"['unix:///r.sock?auth=hunter2']":                            "cannot have a login",
		"['redis://h/1?db=2']":                                       "contradicts",
		"['redis://h?db=hunter2']":                                   "number of a database",
		"['redis://h?db=1'], database: 2":                            "another database than pools.main.database",
		"['redis://h?protocol=4']":                                   "2 or 3",
		"['rediss://h?ssl=false']":                                   "contradicts",
		"['redis://h?ssl_cert_reqs=required']":                       "rediss://",
		"['rediss://h?ssl_cert_reqs=hunter2']":                       "required or none",
		"['rediss://h?ssl_cert_reqs=required&skip_verify=1']":        "contradicts",
		"['rediss://a?ssl_cert_reqs=none', 'rediss://b']":            "other parameters for TLS than the first",
		"['rediss://a?ssl_cert_reqs=required'], tls: {verify: none}": "contradicts pools.main.tls.verify",
		"['rediss://a?skip_verify=true'], tls: {verify: full}":       "contradicts pools.main.tls.verify",
	} {
		_, err := Parse("f", []byte("pools: {main: {nodes: "+pool+"}}"))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %s", pool, err, want)
		}
	}
}
