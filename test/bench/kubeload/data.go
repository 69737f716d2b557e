package main

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

const namespaces = 300

// Every value is a slice of this text, so making one costs nothing. It compresses to about half, as objects do.
var text = makeText(2 << 20)

func makeText(size int) []byte {
	words := strings.Fields(`metadata name namespace uid labels annotations app.kubernetes.io/name ownerReferences apiVersion
		kind controller managedFields manager operation time fieldsV1 spec containers image ports containerPort protocol env value
		resources limits requests cpu memory volumeMounts mountPath readOnly livenessProbe httpGet path periodSeconds restartPolicy
		serviceAccountName nodeName tolerations key operator effect status phase conditions type lastTransitionTime podIP ready`)
	random := rand.New(rand.NewPCG(1, 1))
	word := func() string { return words[random.IntN(len(words))] }
	made := make([]byte, 0, size+100)
	for len(made) < size {
		if random.IntN(2) == 0 {
			made = fmt.Appendf(made, `"%s":"%012x",`, word(), random.Uint64()>>16)
		} else {
			made = fmt.Appendf(made, `"%s":{"%s":%d},`, word(), word(), random.IntN(10000))
		}
	}
	return made
}

// mix is the finalizer of SplitMix64.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// An object is a key and what the store is known to hold for it. Version 0 means that it does not exist.
type object struct {
	key               string
	version, revision int64
}

// A resource is a set of objects under one prefix. Its values follow from key and version, so any run can check any other's.
type resource struct {
	prefix             string
	bytesMin, bytesMax int
	objects            []object
	isKnown            bool
}

// Every key ends with its index, in this many digits.
const indexDigits = 8

func newPods(count int) *resource {
	var least, greatest float64
	must(fmt.Sscanf(*valueKiB, "%g,%g", &least, &greatest))
	pods := &resource{prefix: "/registry/pods/", bytesMin: int(least * 1024), bytesMax: int(greatest * 1024), objects: make([]object, count)}
	for i := range pods.objects {
		pods.objects[i].key = fmt.Sprintf("%sweb-%010x-%0*d", pods.namespace(i%namespaces), mix(uint64(i))>>24, indexDigits, i)
	}
	return pods
}

func newLeases(count int) *resource {
	leases := &resource{prefix: "/registry/leases/kube-node-lease/", bytesMin: 500, bytesMax: 500, objects: make([]object, count)}
	for i := range leases.objects {
		leases.objects[i].key = fmt.Sprintf("%snode-%0*d", leases.prefix, indexDigits, i)
	}
	return leases
}

func (r *resource) namespace(number int) string {
	return fmt.Sprintf("%snamespace-%03d/", r.prefix, number)
}

func (r *resource) value(index int, version int64) []byte {
	hash := mix(uint64(index)<<32 | uint64(version))
	size := r.bytesMin + int(hash>>32)%(r.bytesMax-r.bytesMin+1)
	at := int(uint32(hash)) % (len(text) - r.bytesMax)
	return text[at : at+size]
}

// existing returns the indexes of the objects that exist, in ascending order.
func (r *resource) existing() []int {
	var found []int
	for i, o := range r.objects {
		if o.version > 0 {
			found = append(found, i)
		}
	}
	if len(found) == 0 {
		fail("no keys under %s: create them first", r.prefix)
	}
	return found
}

func (r *resource) indexOf(key []byte) int {
	index := 0
	for _, digit := range key[max(0, len(key)-indexDigits):] {
		index = index*10 + int(digit-'0')
	}
	if index >= len(r.objects) || r.objects[index].key != string(key) {
		fail("unexpected key %q: was it written with a larger -keys?", key)
	}
	return index
}

// check returns the size of a value after it has compared both its ends and, for one key in 16, all of it.
func (r *resource) check(kv *mvccpb.KeyValue) int {
	index := r.indexOf(kv.Key)
	got, want := kv.Value, r.value(index, kv.Version)
	end := len(want) - 16
	isRight := len(got) == len(want) && bytes.Equal(got[:16], want[:16]) && bytes.Equal(got[end:], want[end:])
	if !isRight || index%16 == 0 && !bytes.Equal(got, want) {
		fail("wrong value for %s at revision %d", kv.Key, kv.ModRevision)
	}
	return len(got)
}

// checkCurrent also demands that each is the latest version. It returns the size of all values.
func (r *resource) checkCurrent(kvs []*mvccpb.KeyValue) int {
	size := 0
	for _, kv := range kvs {
		if want := r.objects[r.indexOf(kv.Key)].revision; kv.ModRevision != want {
			fail("%s has revision %d instead of %d", kv.Key, kv.ModRevision, want)
		}
		size += r.check(kv)
	}
	return size
}
