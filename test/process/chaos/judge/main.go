// Judges a history with etcd's own model of a correct store, and porcupine. Reads one operation as JSON from each line of the
// standard input; the first line has the keys. Exits with 0 if the history is linearizable.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
	"go.etcd.io/etcd/tests/v3/robustness/model"
)

const timeout = 5 * time.Minute

type operation struct {
	Call     int64
	Return   int64
	Request  model.EtcdRequest
	Response model.MaybeEtcdResponse
}

func main() {
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 64<<20)
	var keys []string
	lines.Scan()
	must(json.Unmarshal(lines.Bytes(), &keys))
	var operations []porcupine.Operation
	for lines.Scan() {
		var each operation
		must(json.Unmarshal(lines.Bytes(), &each))
		operations = append(operations, porcupine.Operation{
			ClientId: len(operations), Input: each.Request, Output: each.Response, Call: each.Call, Return: each.Return,
		})
	}
	must(lines.Err())
	result := porcupine.CheckOperationsTimeout(model.NonDeterministicModel(keys), operations, timeout)
	fmt.Printf("%d operations: %s\n", len(operations), result)
	if result != porcupine.Ok {
		os.Exit(1)
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
