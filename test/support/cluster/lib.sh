# Sourced by the other commands. Environment: Q8S_CACHE is the directory of built programs, Q8S_STATE that of the running cluster.
set -euo pipefail
HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
K8S_VERSION=${K8S_VERSION:-1.37.3}
# The first version that can compress what it stores.
NEXT_K8S_VERSION=${NEXT_K8S_VERSION:-1.38.0-rc.0}
ETCD_VERSION=${ETCD_VERSION:-3.7.4}
# The module with etcd's `benchmark` is published less often than the server's.
BENCHMARK_VERSION=${BENCHMARK_VERSION:-3.7.3}
ETCD_3_6_VERSION=${ETCD_3_6_VERSION:-3.6.18}
# These two are the oldest minor versions that the manual supports.
OLDEST_K8S_VERSION=${OLDEST_K8S_VERSION:-1.31.4}
HELM_VERSION=${HELM_VERSION:-3.17.1}
HELM_4_VERSION=${HELM_4_VERSION:-4.2.0}
CERT_MANAGER_VERSION=${CERT_MANAGER_VERSION:-1.21.4}
H2SPEC_VERSION=${H2SPEC_VERSION:-v2.2.1+incompatible}
VERSITYGW_VERSION=${VERSITYGW_VERSION:-v1.8.0}
FAKE_GCS_VERSION=${FAKE_GCS_VERSION:-v1.56.1}
AZURITE_VERSION=${AZURITE_VERSION:-3.37.0}
JETCD_VERSION=${JETCD_VERSION:-0.8.5}
COREDNS_VERSION=${COREDNS_VERSION:-1.15.0}
ACTIONLINT_VERSION=${ACTIONLINT_VERSION:-1.7.12}
NODE_VERSION=${NODE_VERSION:-26.15.1}
# The images of 0.5.0 and earlier releases are built on this one.
RELEASED_NODE_VERSION=${RELEASED_NODE_VERSION:-24.24.0}
NEWEST_NODE_VERSION=${NEWEST_NODE_VERSION:-26.15.1}
Q8S_CACHE=${Q8S_CACHE:-$HOME/.cache/q8s}
NS=${Q8S_NAME:-q8s}        # the control plane's namespace; node I lives in $NS-nodeI
Q8S_STATE=${Q8S_STATE:-/var/tmp/$NS}
IMAGES=${Q8S_IMAGES:-$Q8S_CACHE/images}
BIN=$Q8S_CACHE/bin
CONTROL_IP=10.87.0.1
REGISTRY=$CONTROL_IP:5000
export PATH=$BIN:$PATH
# Processors are scarcer than memory, so Go's compiler and the cluster's programs collect garbage less often.
RARE_GC=400

# Q8S_FAMILY=ipv6: pods, Services and nodes have IPv6 addresses first, and IPv4 ones too.
FAMILY=${Q8S_FAMILY:-ipv4}
case $FAMILY in
  ipv4) ADVERTISE_IP=$CONTROL_IP SERVICES=10.96.0.0/16 DNS_IP=10.96.0.10 PODS=10.88.0.0/16 ;;
  ipv6) ADVERTISE_IP=fd00:87::1 SERVICES=fd00:96::/112,10.96.0.0/16 DNS_IP=fd00:96::10 PODS=fd00:88::/32,10.88.0.0/16 ;;
  *) echo "test/support/cluster: Q8S_FAMILY is ipv4 or ipv6, not $FAMILY" >&2; exit 2 ;;
esac

node_ns() { echo "$NS-node$1"; }
node_ip() { echo "10.87.0.$((10 + $1))"; }
node_ip6() { echo "fd00:87::$((10 + $1))"; }
node_socket() { echo "$Q8S_STATE/node$1/containerd.sock"; }
image_file() { echo "$IMAGES/$(echo "$1" | tr '/:' '__').tar"; }
nodes() { for d in "$Q8S_STATE"/node[0-9]*; do [ -d "$d" ] && echo "${d##*/node}"; done; return 0; }
in_ns() { nsenter --net=/run/netns/$NS "$@"; }
started_at() { sed 's/.*) //' "/proc/$1/stat" 2>/dev/null | cut -d' ' -f20; }
# start NAMESPACE NAME CMD...: runs CMD in the namespace, logs to NAME.log, remembers its pid
start() {
  local ns=$1 name=$2; shift 2
  (
    # Closes the caller's open files. Otherwise the program would keep its locks.
    for fd in /proc/self/fd/*; do fd=${fd##*/}; [ "$fd" -le 2 ] || eval "exec $fd>&-"; done
    # The cluster outlives the runner's job that starts a part of it, and that job's temporary directory.
    unset TEST_JOB TMPDIR
    # Linux divides the processors among sessions first, so other tests cannot starve the program with many threads.
    GOGC=$RARE_GC exec setsid nsenter --net=/run/netns/"$ns" "$@"
  ) >"$Q8S_STATE/log/$name.log" 2>&1 </dev/null &
  echo "$! $(started_at $!)" >"$Q8S_STATE/pid/$name"
}
# stop NAME [SIGNAL]: after an interrupted run, the ID may belong to another process, which has another start time
stop() {
  local file=$Q8S_STATE/pid/$1 pid since
  [ -f "$file" ] || return 0
  read -r pid since <"$file"
  [ "$(started_at "$pid")" != "$since" ] || kill "${2:--TERM}" "$pid" 2>/dev/null || true
  rm -f "$file"
}
wait_for() { # SECONDS WHAT CMD...
  local s=$1 what=$2; shift 2
  for _ in $(seq $((s * 4))); do "$@" >/dev/null 2>&1 && return 0; sleep 0.25; done
  echo "test/support/cluster: $what was not ready within $s s; see $Q8S_STATE/log" >&2; return 1
}
