// Command files is both ends of the benchmark of large files: a slow store, and readers that verify every byte.
//
// Usage: files store SETTINGS, or files read SETTINGS. The settings are JSON, and so is the readers' result.
package main

import (
	"encoding/json"
	"log"
	"os"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: files store|read SETTINGS")
	}
	switch mode, settings := os.Args[1], []byte(os.Args[2]); mode {
	case "store":
		var s store
		check(json.Unmarshal(settings, &s))
		check(s.serve())
	case "read":
		var r readers
		check(json.Unmarshal(settings, &r))
		check(json.NewEncoder(os.Stdout).Encode(r.measure()))
	default:
		log.Fatalf("unknown mode %q", mode)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
