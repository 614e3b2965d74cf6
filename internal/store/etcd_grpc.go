package store

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// etcdGRPC makes unary gRPC calls, and repeats none. DESIGN.md says why this is not the official client.
// The numbers of fields are those in etcd's rpc.proto and kv.proto.
type etcdGRPC struct{ *http.Client }

func newEtcdGRPC(set *EtcdSettings) etcdGRPC {
	transport := &http.Transport{
		Protocols: new(http.Protocols),
		// A ping finds a dead connection that is never idle. Idle ones close before it, because etcd objects to pings on them.
		IdleConnTimeout: 5 * time.Second, HTTP2: &http.HTTP2Config{SendPingTimeout: 6 * time.Second, PingTimeout: set.Timeout},
	}
	transport.Protocols.SetHTTP2(true)
	transport.Protocols.SetUnencryptedHTTP2(true)
	return etcdGRPC{set.client(transport)}
}

var errNotEtcd = errors.New("the answer is not one of etcd")

// maxAnswer limits the size of an answer, in bytes.
const maxAnswer = 8 << 20

// call sends a message, and returns the fields of the answer.
func (g etcdGRPC) call(ctx context.Context, to etcdMember, method string, request ...[]byte) (fields, error) {
	const prefix = 5 // a byte that says "not compressed", and the length
	message := slices.Concat(request...)
	body := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
	response, body, err := g.post(ctx, to, "/etcdserverpb."+method, body)
	if err != nil {
		return nil, err
	}
	result := func(name string) string { return cmp.Or(response.Trailer.Get(name), response.Header.Get(name)) }
	switch status := result("Grpc-Status"); {
	case status != "" && status != "0":
		why, _ := url.PathUnescape(result("Grpc-Message"))
		return nil, etcdRefusal(cmp.Or(why, "gRPC status "+status))
	case status == "" || len(body) < prefix || body[0] != 0 || uint64(binary.BigEndian.Uint32(body[1:])) != uint64(len(body)-prefix):
		return nil, errNotEtcd
	}
	return readFields(body[prefix:])
}

// post sends a request with the member's token. It returns the response, which is closed, and its body.
func (g etcdGRPC) post(ctx context.Context, to etcdMember, path string, body []byte) (*http.Response, []byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, to.url+path, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	request.Header = http.Header{"Content-Type": {"application/grpc"}, "Te": {"trailers"}}
	if to.token != "" {
		request.Header.Set("Token", to.token)
	}
	response, err := g.Do(request)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = response.Body.Close() }()
	answer, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer))
	if err == nil && response.StatusCode != http.StatusOK {
		err = etcdRefusal(response.Status + ": " + string(bytes.TrimSpace(answer)))
	}
	return response, answer, err
}

func (g etcdGRPC) logIn(ctx context.Context, to etcdMember, username, password string) (string, error) {
	const name, secret, token = 1, 2, 2
	answer, err := g.call(ctx, to, "Auth/Authenticate", bytesField(name, []byte(username)), bytesField(secret, []byte(password)))
	return string(answer[token].bytes), err
}

func (g etcdGRPC) load(ctx context.Context, to etcdMember, key []byte) (string, uint64, error) {
	const rangeKey, kvs, modRevision, value = 1, 2, 3, 5
	answer, err := g.call(ctx, to, "KV/Range", bytesField(rangeKey, key))
	if err != nil {
		return "", 0, err
	}
	kv, err := readFields(answer[kvs].bytes)
	return string(kv[value].bytes), kv[modRevision].number, err
}

func (g etcdGRPC) swap(ctx context.Context, to etcdMember, key []byte, revision uint64, text string) (uint64, bool, error) {
	const (
		compare, success                       = 1, 2       // TxnRequest
		target, byMod, compareKey, modRevision = 2, 2, 3, 6 // Compare, whose default is "equal"
		put, putKey, putValue                  = 2, 1, 2    // RequestOp and PutRequest
		header, succeeded, headerRevision      = 1, 2, 3    // TxnResponse and ResponseHeader
	)
	answer, err := g.call(ctx, to, "KV/Txn",
		bytesField(compare, numberField(target, byMod), bytesField(compareKey, key), numberField(modRevision, revision)),
		bytesField(success, bytesField(put, bytesField(putKey, key), bytesField(putValue, []byte(text)))))
	if err != nil {
		return 0, false, err
	}
	head, err := readFields(answer[header].bytes)
	return head[headerRevision].number, answer[succeeded].number != 0, err
}

// bytesField encodes a text, or a message that consists of parts.
func bytesField(n protowire.Number, parts ...[]byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, n, protowire.BytesType), slices.Concat(parts...))
}

func numberField(n protowire.Number, value uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(nil, n, protowire.VarintType), value)
}

// fields has the last value of each field of a message. A missing field has its zero value, as in protobuf.
type fields map[protowire.Number]field

type field struct {
	number uint64
	bytes  []byte // a part of the message
}

func readFields(message []byte) (fields, error) {
	all := fields{}
	for len(message) > 0 {
		n, kind, length := protowire.ConsumeField(message)
		if length < 0 {
			return nil, errNotEtcd
		}
		_, _, tag := protowire.ConsumeTag(message)
		var f field
		switch kind {
		case protowire.VarintType:
			f.number, _ = protowire.ConsumeVarint(message[tag:])
		case protowire.BytesType:
			f.bytes, _ = protowire.ConsumeBytes(message[tag:])
		}
		all[n], message = f, message[length:]
	}
	return all, nil
}
