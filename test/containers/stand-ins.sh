# Gives Podman stand-ins for the images that we name, made of this machine's programs: stand-ins.sh FOLDER IMAGE...
set -euo pipefail
umask 022
examples=$PWD/examples/compose
node=$(node -p process.execPath)
cd "$1"

add() { # program place
  local program library
  program=$(command -v "$1") || { echo "$1 is not installed" >&2; exit 1; }
  install -D "$program" "root$2"
  for library in $(ldd "$program" 2> /dev/null | grep -o '/[^ ]*'); do
    # The image lacks this machine's list of further folders with libraries.
    case $library in /lib* | /usr/lib*) install -D "$library" "root$library" ;; *) install -D -t root/usr/lib "$library" ;; esac
  done
}
script() { install -D /dev/stdin "root$1"; }

# As in Alpine, there is no bash, and only root can enter /root.
begin() {
  add busybox /bin/busybox
  mkdir -p root/{etc,usr/bin}
  mkdir -m 1777 root/tmp
  mkdir -m 700 root/root
  install -d -o 1000 root/home/node
  for name in $(busybox --list | grep -vx busybox); do ln -s busybox "root/bin/$name"; done
  ln -s /bin/busybox root/usr/bin/env
  printf 'root:x:0:0::/root:/bin/sh\nnode:x:1000:1000::/home/node:/bin/sh\n' > root/etc/passwd
  printf 'root:x:0:\nnode:x:1000:\n' > root/etc/group
}

finish() { # pattern-of-its-names options-of-import
  tar -C root -cf root.tar .
  podman import --quiet -c 'ENV PATH=/usr/local/bin:/usr/bin:/bin' "${@:2}" root.tar stand-in > /dev/null
  podman tag stand-in $(grep -ohE "$1" "$examples"/{Dockerfile,*.yaml} | sort -u | sed '/\//!s#^#docker.io/library/#')
  rm -r root root.tar
}

image_node() {
  add "$node" /usr/local/bin/node
  cp -rL "$(dirname "$(realpath "$(command -v npm)")")/.." root/npm
  script /usr/local/bin/npm << END
#!/bin/sh
mkdir -p .npm
exec node /npm/bin/npm-cli.js "\$@" --offline --no-audit --cache /npm-cache --registry '$(npm config get registry)'
END
  add bash /packages/bash/bin/bash
  add curl /packages/curl/usr/bin/curl
  add wget /packages/wget/usr/bin/wget
  add nc.openbsd /packages/netcat-openbsd/usr/bin/nc
  script /bin/apk << 'END'
#!/bin/sh -e
for name; do case $name in add | -*) ;; *) cp -r "/packages/$name"/* / ;; esac; done
END
  finish '\bnode:[0-9][-.a-z0-9]*'
}

image_etcd() {
  add etcd /usr/local/bin/etcd
  add etcdctl /usr/local/bin/etcdctl
  finish '[-./a-z]+/etcd:v[.0-9]+'
}

image_mariadb() {
  add mariadbd /usr/bin/mariadbd
  add mariadb /usr/bin/mariadb
  mkdir -p root/var/lib root/usr/share/mysql
  cp -r /usr/share/m{ysql,ariadb}/english root/usr/share/mysql 2> /dev/null || true
  mariadb-install-db --no-defaults --datadir="$PWD/root/var/lib/mysql" --skip-test-db --skip-name-resolve \
    --innodb-log-file-size=8M > mariadb.log 2>&1 || { cat mariadb.log; exit 1; }
  script /usr/bin/serve << 'END'
#!/bin/sh
: "${MARIADB_PASSWORD:=$(cat "$MARIADB_PASSWORD_FILE")}"
# Like the real image, it sets the password only in a new volume.
: > /tmp/init.sql
[ -d "/var/lib/mysql/$MARIADB_DATABASE" ] || echo "CREATE DATABASE $MARIADB_DATABASE;
GRANT ALL ON $MARIADB_DATABASE.* TO $MARIADB_USER IDENTIFIED BY '$MARIADB_PASSWORD';" > /tmp/init.sql
exec mariadbd --user=root --socket=/tmp/socket --skip-name-resolve --innodb-log-file-size=8M --init-file=/tmp/init.sql
END
  script /usr/bin/healthcheck.sh << 'END'
#!/bin/sh
: "${MARIADB_PASSWORD:=$(cat "$MARIADB_PASSWORD_FILE")}"
exec mariadb -h 127.0.0.1 -u "$MARIADB_USER" -p"$MARIADB_PASSWORD" -e 'SELECT 1'
END
  finish '\bmariadb:[.0-9]+' -c 'CMD ["serve"]'
}

for image in "${@:2}"; do
  begin
  "image_$image"
done
