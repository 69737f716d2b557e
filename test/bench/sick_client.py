"""sick_client.py POLL CLIENT…: the load of sick-client.ts with Python's grpcio. It repeats no call, and opens no stream again."""
import json
import os
import queue
import random
import sys
import threading
import time

import grpc
from etcd3 import etcdrpc as rpc

REQUEST_EVERY = 0.02
TIMEOUT = 5
GOOD = 0.25
LEASE_SECONDS = 8
RECOVERY = 3
KEYS = 200
PREFIX = b"/watched/"
VALUE = b"v" * 4000
OPTIONS = [("grpc.lb_policy_name", "round_robin"), ("grpc.use_local_subchannel_pool", 1)]

seen = {"requests": 0, "bad": 0, "silenceSeconds": 0, "watchesEnded": 0, "leasesEnded": 0, "flooded": 0}
lock = threading.Lock()
phase = "before"


def add(name, count):
    with lock:
        seen[name] += count


def start(work, *arguments):
    threading.Thread(target=work, args=arguments, daemon=True).start()


class Client:
    def __init__(self, endpoints):
        channel = grpc.insecure_channel("ipv4:" + endpoints, OPTIONS)
        self.kv, self.leases = rpc.KVStub(channel), rpc.LeaseStub(channel)
        requests = queue.Queue()
        requests.put(rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=PREFIX, range_end=PREFIX[:-1] + b"0")))
        events = rpc.WatchStub(channel).Watch(iter(requests.get, None))
        next(events)
        self.event_at = time.monotonic()
        start(self.watch, events)
        start(self.keep, self.leases.LeaseGrant(rpc.LeaseGrantRequest(TTL=LEASE_SECONDS)).ID)

    def on_event(self):
        with lock:
            if phase != "before":
                seen["silenceSeconds"] = max(seen["silenceSeconds"], time.monotonic() - self.event_at)
            self.event_at = time.monotonic()

    def watch(self, events):
        try:
            for _ in events:
                self.on_event()
        finally:
            add("watchesEnded", 1)

    def keep(self, lease):
        def renewals():
            while True:
                yield rpc.LeaseKeepAliveRequest(ID=lease)
                time.sleep(LEASE_SECONDS / 3)

        try:
            answered_at = time.monotonic()
            for answer in self.leases.LeaseKeepAlive(renewals()):
                if answer.TTL <= 0 or time.monotonic() - answered_at > LEASE_SECONDS:
                    return
                answered_at = time.monotonic()
        finally:
            add("leasesEnded", 1)


def send(client, polls, late):
    is_put, counts = random.random() < 0.5, int(phase == "counting")
    key = PREFIX + b"%d" % (0 if polls and not is_put else random.randrange(KEYS))
    add("requests", counts)
    add("bad", counts)
    if is_put:
        call = client.kv.Put.future(rpc.PutRequest(key=key, value=VALUE), TIMEOUT)
    else:
        call = client.kv.Range.future(rpc.RangeRequest(key=key), TIMEOUT)
    # The callback refers to the call, which grpcio would otherwise cancel.
    call.add_done_callback(lambda _: add("bad", -counts if call.exception() is None and time.monotonic() < late else 0))


def load(clients, polls):
    due = time.monotonic()
    while True:
        for client in clients:
            due += REQUEST_EVERY
            time.sleep(max(0, due - time.monotonic()))
            send(client, polls, due + GOOD)


clients = [Client(endpoints) for endpoints in sys.argv[2:]]
start(load, clients, sys.argv[1] == "true")
time.sleep(RECOVERY)
print("ready", flush=True)
for following in ("fault", "counting", "after"):
    sys.stdin.readline()
    phase = following
time.sleep(RECOVERY)
for each in clients:
    each.on_event()
print(json.dumps(seen), flush=True)
os._exit(0)
