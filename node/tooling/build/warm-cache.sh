# warm-cache.sh MEMBER CTL: runs a member and a command once, so that Node stores their compiled code in an image.
# A build may share the machine's network. So this takes no fixed port, and cannot write to another server.
set -e
folder=$(mktemp -d)
url=unix://$folder/socket
$1 --data-dir="$folder/data" --log-level=error --listen-client-urls="$url" --advertise-client-urls="$url" \
  --listen-peer-urls=http://127.0.0.1:0 &
member=$!
trap 'kill "$member"; wait "$member"; rm -r "$folder"' EXIT
for try in $(seq 100); do
  if $2 --endpoints="$url" endpoint health >/dev/null 2>&1; then break; fi
  kill -0 "$member"
  sleep 0.1
done
$2 --endpoints="$url" --dial-timeout=1m --command-timeout=1m put warm up
