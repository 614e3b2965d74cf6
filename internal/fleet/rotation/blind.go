package rotation

import (
	"crypto/ecdh"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
)

// blinder has a member's secret number, which never leaves its memory. Multiplying a point by the numbers of two members gives the same
// result in either order, so they can compare passwords without showing them.
type blinder struct{ key *ecdh.PrivateKey }

func newBlinder() blinder {
	key, _ := ecdh.P256().GenerateKey(rand.Reader) // that reader never fails
	return blinder{key}
}

// blind returns what this member publishes of a password.
func (b blinder) blind(login, password string) string {
	for attempt := 0; ; attempt++ { // half of all numbers belong to a point
		x := sha256.Sum256(fmt.Appendf(nil, "ringmain rotation 1 %d %q %q", attempt, login, password))
		if product := b.multiply(x[:]); product != nil {
			return base64.RawStdEncoding.EncodeToString(product)
		}
	}
}

// answer takes another member's result of blind. If that member answers this one's with the same text, the passwords are equal. The
// result is "" for an invalid text.
func (b blinder) answer(blinded string) string {
	x, err := base64.RawStdEncoding.DecodeString(blinded)
	if err != nil {
		return ""
	}
	if product := b.multiply(x); product != nil {
		return digest(product)
	}
	return ""
}

// multiply takes and returns the x-coordinate of a point. It returns nil if the curve has no such point.
func (b blinder) multiply(coordinate []byte) []byte {
	const size, compressed, uncompressed = 32, 2, 4
	x, y := elliptic.UnmarshalCompressed(elliptic.P256(), append([]byte{compressed}, coordinate...))
	if x == nil {
		return nil
	}
	encoded := append([]byte{uncompressed}, coordinate...)
	point, err := ecdh.P256().NewPublicKey(append(encoded, y.FillBytes(make([]byte, size))...))
	if err != nil {
		return nil
	}
	product, _ := b.key.ECDH(point) // cannot fail for a point of the same curve
	return product
}

// digest shortens a value that is only compared.
func digest(value []byte) string {
	sum := sha256.Sum256(value)
	return base64.RawStdEncoding.EncodeToString(sum[:9])
}
