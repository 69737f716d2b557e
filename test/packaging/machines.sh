# Sourced in new network, mount, and process namespaces. Makes the machines 10.0.0.1 to 10.0.0.4, each with its own network and
# system directories, and defines `ssh` and `scp` to reach them.
declare -A MACHINES
ip link set lo up
ip link add switch up type bridge
ip address add 10.0.0.254/24 dev switch

SYSTEM_PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

# As with SSH, the command gets none of the caller's variables.
ssh() {
  local host=${1#root@}
  shift
  nsenter --target "${MACHINES[$host]}" --net --mount \
    env -i PATH=$SYSTEM_PATH bash -ec "$(declare -f systemctl); $*"
}

# Copies one file from a machine, or several to one.
scp() {
  local target=${*: -1} file path
  if [[ $1 == root@* ]]; then
    install -m "$(ssh "${1%%:*}" stat -c %a "${1#*:}")" <(ssh "${1%%:*}" cat "${1#*:}") "$target"
    return
  fi
  for file in "${@:1:$#-1}"; do
    path=${target#*:}
    [[ $path != */ ]] || path+=${file##*/}
    ssh "${target%%:*}" "install -m $(stat -c %a "$file") /dev/stdin $path" <"$file"
  done
}

# Has systemd's own tool check the unit, and starts or stops its program, with the unit's user, directory, and variables. A timer
# is only checked.
# shellcheck disable=SC2046
systemctl() {
  local name=${*: -1} user
  [[ $name == *.timer ]] || name+=.service
  local unit=/etc/systemd/system/$name
  setting() { sed -n "s/^$1=//p" "$unit"; }
  if [[ $1 == stop ]]; then
    kill $(cat "/run/$name.pid")
    while kill -0 $(cat "/run/$name.pid") 2>/dev/null; do sleep 0.1; done
    return
  fi
  systemd-analyze verify "$unit" 2>&1 | (! grep -F "$name")
  [[ $name != *.timer ]] || return 0
  user=$(setting User)
  user=${user:-root}
  install -d -m "$(setting StateDirectoryMode)" -o "$user" "/var/lib/$(setting StateDirectory)"
  setpriv --reuid="$user" --regid="$user" --init-groups \
    env -i PATH="$PATH" $(setting Environment) $(setting EnvironmentFile | xargs -r cat) $(setting ExecStart) </dev/null >&2 &
  if [[ $(setting Type) == oneshot ]]; then wait $!; else echo $! >"/run/$name.pid"; fi
}

for number in 1 2 3 4; do
  host=10.0.0.$number
  # The namespaces exist once the process has printed its ID.
  read -r "MACHINES[$host]" < <(unshare --net --mount sh -c 'echo $$; exec sleep infinity')
  ip link add "port$number" up master switch type veth peer name eth0 netns "${MACHINES[$host]}"
  ssh "$host" "ip link set lo up; ip link set eth0 up; ip address add $host/24 dev eth0
    for folder in /usr/local/bin /var/lib /var/log /run; do mount -t tmpfs -o mode=755 none \$folder; done
    mkdir /run/upper /run/work
    mount -t overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work none /etc"
done
