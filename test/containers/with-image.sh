#!/usr/bin/env bash
# Builds the image from the Dockerfile, and runs a command that uses it: with-image.sh COMMAND...
# The command gets the variables CONTAINER_ENGINE and TEST_IMAGE. Set the former to choose docker or podman yourself.
set -euo pipefail
cd "$(dirname "$0")/../.."

has_docker() {
  [ -n "${DOCKER_HOST-}" ] || [ -S /var/run/docker.sock ] || return 1
  docker info > /dev/null 2>&1
}
export CONTAINER_ENGINE=${CONTAINER_ENGINE:-$(has_docker && echo docker || echo podman)}
export TEST_IMAGE=localhost/fastify-seata-test:$$

if [ "$CONTAINER_ENGINE" = docker ]; then
  echo "Engine: Docker $(docker version -f '{{.Server.Version}}'), with the real base images"
  docker build --quiet -f examples/compose/Dockerfile -t "$TEST_IMAGE" . > /dev/null
  trap 'docker rmi "$TEST_IMAGE" > /dev/null' EXIT
  "$@"
elif [ "$CONTAINER_ENGINE" = podman ] && [ "$(id -u)" = 0 ] && command -v podman > /dev/null; then
  echo "Engine: $(podman --version), with stand-ins for all base images"
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  # All processes, bridges, firewall rules and mounts end with these namespaces.
  unshare --net --mount --pid --fork --kill-child --mount-proc bash test/containers/podman.sh "$work" "$@"
else
  echo 'This needs a running Docker, or root and Podman: see docs/internals/testing.md#containers' >&2
  exit 1
fi
