// Verifies a receipt with the packages of Go's checksum database. It shares no code with OrleansPbft.
//
//	verify-receipt RECEIPT KEYS QUORUM
package main

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"
)

const leafBytes = 65

// p256 is a key of type 2. note.NewVerifier knows only Ed25519.
type p256 struct {
	name string
	id   uint32
	key  *ecdsa.PublicKey
}

func (v p256) Name() string    { return v.name }
func (v p256) KeyHash() uint32 { return v.id }
func (v p256) Verify(text, signature []byte) bool {
	hash := sha256.Sum256(text)
	return ecdsa.VerifyASN1(v.key, hash[:], signature)
}

func parseKey(line string) note.Verifier {
	fields := strings.SplitN(line, "+", 3)
	typed := must(base64.StdEncoding.DecodeString(fields[2]))
	hash := sha256.Sum256(typed[1:])
	require(typed[0] == 2 && fields[1] == fmt.Sprintf("%x", hash[:4]), "a key has another type or id")
	key := must(x509.ParsePKIXPublicKey(typed[1:])).(*ecdsa.PublicKey)
	return p256{fields[0], binary.BigEndian.Uint32(hash[:]), key}
}

func main() {
	log.SetFlags(0)
	log.SetPrefix("not valid: ")
	var keys []note.Verifier
	for _, line := range strings.Fields(string(must(os.ReadFile(os.Args[2])))) {
		keys = append(keys, parseKey(line))
	}
	head, checkpoint, _ := strings.Cut(string(must(os.ReadFile(os.Args[1]))), "\n\n")
	lines := strings.Split(head, "\n")
	require(len(lines) >= 3 && lines[0] == "c2sp.org/tlog-proof@v1", "it is no receipt")

	// note.Open is content with one signature, and lists each key once.
	signed := must(note.Open([]byte(checkpoint), note.VerifierList(keys...)))
	require(len(signed.Sigs) >= must(strconv.Atoi(os.Args[3])), "only %d keys have signed", len(signed.Sigs))
	tree := strings.Split(signed.Text, "\n") // tlog.ParseTree knows only Go's own origin
	require(tree[0] == keys[0].Name(), "it is from another log")
	size, root := must(strconv.ParseInt(tree[1], 10, 64)), must(tlog.ParseHash(tree[2]))

	extra := must(base64.StdEncoding.DecodeString(strings.TrimPrefix(lines[1], "extra ")))
	index := must(strconv.ParseInt(strings.TrimPrefix(lines[2], "index "), 10, 64))
	var proof tlog.RecordProof
	for _, line := range lines[3:] {
		proof = append(proof, must(tlog.ParseHash(line)))
	}
	leaf, rest := extra[:leafBytes], extra[leafBytes:]
	require(tlog.CheckRecord(proof, size, root, index, tlog.RecordHash(leaf)) == nil, "its entry is not in the log")

	body, call := rest[4:][:binary.LittleEndian.Uint32(rest)], "without its call"
	if digest := sha256.Sum256(body); len(body) > 0 {
		require(bytes.HasSuffix(leaf, digest[:]), "its call or result was changed")
		call = fmt.Sprintf("%q", body)
	}
	fmt.Printf("valid: entry %d of %d in %s\n%s\n", index, size, tree[0], call)
}

func require(holds bool, problem string, values ...any) {
	if !holds {
		log.Fatalf(problem, values...)
	}
}

func must[T any](value T, err error) T {
	require(err == nil, "%v", err)
	return value
}
