"""Watches with etcd3gw, and prints a line for each group of events that arrived whole. Arguments: HOST:PORT [CA CERT KEY]."""
import os
import queue
import random
import sys
import traceback

import etcd3gw
from etcd3gw.utils import _encode
from etcd3gw.watch import Watcher

host, port = sys.argv[1].split(":")
tls = dict(zip(("ca_cert", "cert_cert", "cert_key"), sys.argv[2:]))
client = etcd3gw.client(host=host, port=int(port), protocol="https" if tls else "http", api_path="/v3/", timeout=30, **tls)
# A variable such as REQUESTS_CA_BUNDLE would replace the CA.
client.session.trust_env = False


def watch(**options):
    events = queue.Queue()
    Watcher(client, "w/", events.put, range_end="w0", **options)
    return events


def expect(what, events, pairs):
    for key, value in pairs:
        kv = events.get(timeout=30)["kv"]
        assert (kv["key"], kv["value"]) == (key, value), f"{what}: {kv['key']} instead of {key}"
    print(what, len(pairs), flush=True)


def main():
    live = watch()
    values = random.Random(1)
    large = [(b"w/large%d" % n, values.randbytes(1_000_000)) for n in range(5)] + [(b"w/after", b"small")]
    for key, value in large:
        client.put(key, value)
    expect("large", live, large)

    small = [(b"w/small%d" % n, b"value") for n in range(2_000)]
    for at in range(0, len(small), 100):
        puts = [{"request_put": {"key": _encode(key), "value": _encode(value)}} for key, value in small[at : at + 100]]
        client.transaction({"compare": [], "success": puts, "failure": []})
    expect("small", live, small)
    # Events of the past come in responses of many revisions each.
    expect("history", watch(start_revision=1), large + small)


# The threads of the watchers would keep the process alive.
try:
    main()
except BaseException:
    traceback.print_exc()
    os._exit(1)
os._exit(0)
