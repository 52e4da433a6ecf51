package main

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"math/rand"
	"strconv"
	"strings"
)

// Every file repeats one random pattern, from an offset that depends on its name. The pattern's length is a prime, so
// a slice from another position or another file has other bytes.
var pattern = newPattern(1_000_003)

func newPattern(length int) []byte {
	content := make([]byte, length)
	rand.New(rand.NewSource(1)).Read(content)
	return content
}

// A file is defined by its name, which is its length in bytes, a hyphen and any text.
type file struct {
	name           string
	length, offset int64
}

func parseFile(name string) (file, error) {
	digits, _, _ := strings.Cut(name, "-")
	length, err := strconv.ParseInt(digits, 10, 64)
	return file{name, length, int64(crc32.ChecksumIEEE([]byte(name)))}, err
}

// at returns the bytes from a position up to the end of the pattern, but at most count.
func (f file) at(position int64, count int) []byte {
	rest := pattern[(f.offset+position)%int64(len(pattern)):]
	if len(rest) > count {
		return rest[:count]
	}
	return rest
}

// ReadAt ignores the file's length, which an io.SectionReader applies.
func (f file) ReadAt(destination []byte, position int64) (int, error) {
	for done := 0; done < len(destination); {
		done += copy(destination[done:], f.at(position+int64(done), len(destination)-done))
	}
	return len(destination), nil
}

// verify returns an error unless the file has these bytes at the position.
func (f file) verify(received []byte, position int64) error {
	for len(received) > 0 {
		expected := f.at(position, len(received))
		if !bytes.HasPrefix(received, expected) {
			return fmt.Errorf("wrong bytes after position %d", position)
		}
		received = received[len(expected):]
		position += int64(len(expected))
	}
	return nil
}
