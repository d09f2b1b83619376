# The part of with-image.sh that runs in private namespaces: podman.sh EMPTY-FOLDER COMMAND...
set -euo pipefail
[ $$ = 1 ] || { echo 'Run with-image.sh: by itself, this script would change the host.' >&2; exit 1; }
work=$1
shift

ip link set lo up
echo 'nameserver 127.0.0.1' > "$work/resolv.conf"
mount --bind "$work/resolv.conf" /etc/resolv.conf
for folder in /run /var/lib /var/tmp /var/cache /dev/shm /etc/containers; do
  mkdir -p "$work/own$folder"
  mount --bind "$work/own$folder" $folder
done
# With systemd-resolved, it is a link into /run.
[ -e /etc/resolv.conf ] || install -D "$work/resolv.conf" "$(readlink -m /etc/resolv.conf)"
# crun 1.8 does not support a mix of cgroups v1 and v2.
! mountpoint -q /sys/fs/cgroup/unified || umount /sys/fs/cgroup/unified
echo '{"default":[{"type":"insecureAcceptAnything"}],"transports":{"docker":{"":[{"type":"reject"}]}}}' > /etc/containers/policy.json
cat > /etc/containers/containers.conf << END
[containers]
cgroups = "disabled"
http_proxy = false
log_driver = "k8s-file"
default_ulimits = ["nofile=$(ulimit -Hn):$(ulimit -Hn)", "nproc=4096:4096"]
[network]
network_backend = "netavark"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
pull_policy = "never"
runtime = "crun"
END
export STORAGE_DRIVER=overlay BUILDAH_ISOLATION=chroot DOCKER_HOST=unix:///run/podman.sock

bash test/containers/stand-ins.sh "$work" node etcd
# There is no network here, so npm installs from the cache that `npm ci` has filled.
podman build --layers=false --pull=never --format docker --network host -v "$(npm config get cache):/npm-cache:O" \
  -f examples/compose/Dockerfile -t "$TEST_IMAGE" . > "$work/build.log" 2>&1 || { cat "$work/build.log"; exit 1; }

# The rest is for Compose. Podman 4.3 has removed the image of etcd, as if it were a stage of the build.
bash test/containers/stand-ins.sh "$work" etcd mariadb
podman system service --time 0 "$DOCKER_HOST" 2> /dev/null &
# Podman leaves the timers of health checks to systemd. Compose only waits for the first success.
while sleep 2; do
  podman ps --quiet --filter health=starting | xargs -r -n 1 -P 0 podman healthcheck run || true
done > /dev/null 2>&1 &
timeout 60 sh -c 'until [ -S /run/podman.sock ]; do sleep 0.1; done'
"$@"
