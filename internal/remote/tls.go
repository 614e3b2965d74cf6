package remote

import "strings"

// IsTLSFailure reports whether the text of an error says that one side has refused the other's certificate or protocol.
func IsTLSFailure(text string) bool {
	return strings.Contains(text, "tls: ") || strings.Contains(text, "x509: ")
}
