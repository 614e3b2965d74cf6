package resp

import "testing"

func TestRefusalsInAnyWordsAreToldFromErrorsThatPass(t *testing.T) {
	for text, want := range map[string]bool{
		"NOPERM this user has no permissions to run the 'client|kill' command": true,
		"ERR unknown command 'CONFIG', with args beginning with: 'timeout'":    true,
		"ERR Command is not available: 'CLIENT KILL'":                          true,
		"ERR command 'client' not support for your account":                    true,
		"ERR Unsupported command against a serverless cache":                   true,
		"ERR not available on the limited plan":                                true,
		"ERR This command is reserved for internal use":                        true,
		"ERR proxy: backend unavailable":                                       false,
		"ERR internal error":                                                   false,
		"ERR syntax error":                                                     true,
		"DISABLED by the administrator":                                        true,
		"LOADING Redis is loading the dataset":                                 false,
		"BUSY Redis is busy running a script":                                  false,
		"NOAUTH Authentication required.":                                      false,
		"ERR max number of clients reached":                                    false,
		"ERR max requests limit exceeded":                                      false,
		"ERR backend failed, try again":                                        false,
		"":                                                                     false,
	} {
		if IsUnsupported(text) != want {
			t.Errorf("%q: want %v", text, want)
		}
	}
}
