# Sourced in new network, mount, and process namespaces. Makes the machines 10.0.0.1 to 10.0.0.3, each with its own network and
# system directories, and defines `ssh` and `scp` to reach them.
declare -A MACHINES
ip link set lo up
ip link add switch up type bridge
ip address add 10.0.0.254/24 dev switch

ssh() { local host=${1#root@}; shift; nsenter --target "${MACHINES[$host]}" --net --mount bash -ec "$*"; }

scp() {
  local target=${*: -1} file path
  for file in "${@:1:$#-1}"; do
    path=${target#*:}
    [[ $path != */ ]] || path+=${file##*/}
    ssh "${target%%:*}" "install -m $(stat -c %a "$file") /dev/stdin $path" <"$file"
  done
}

# Has systemd's own tool check the unit, and starts its program with the unit's user, directory, and variables.
systemctl() {
  local unit=/etc/systemd/system/${*: -1}.service
  setting() { sed -n "s/^$1=//p" "$unit"; }
  systemd-analyze verify "$unit" 2>&1 | (! grep -F "${unit##*/}")
  install -d -m "$(setting StateDirectoryMode)" -o "$(setting User)" "/var/lib/$(setting StateDirectory)"
  # shellcheck disable=SC2046
  setpriv --reuid="$(setting User)" --regid="$(setting User)" --init-groups \
    env -i $(cat "$(setting EnvironmentFile)") $(setting ExecStart) </dev/null >&2 &
}
export -f systemctl

for number in 1 2 3; do
  host=10.0.0.$number
  # The namespaces exist once the process has printed its ID.
  read -r "MACHINES[$host]" < <(unshare --net --mount sh -c 'echo $$; exec sleep infinity')
  ip link add "port$number" up master switch type veth peer name eth0 netns "${MACHINES[$host]}"
  ssh "$host" "ip link set lo up; ip link set eth0 up; ip address add $host/24 dev eth0
    for folder in /usr/local/bin /var/lib /var/log /run; do mount -t tmpfs -o mode=755 none \$folder; done
    mkdir /run/upper /run/work
    mount -t overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work none /etc"
done
