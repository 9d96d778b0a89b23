#!/bin/bash
# Runs the demo fleet of docker-compose.yml, and injects faults into it.
#
#   deploy/compose.sh up [--witness] [--no-build]
#                                      build, start and wait for three voters (--witness: h1, h2 and the witness w)
#   deploy/compose.sh watch [--once]   show each node's guests every two seconds
#   deploy/compose.sh partition NODE   disconnect it from the network
#   deploy/compose.sh kill NODE        cut its power
#   deploy/compose.sh heal             reconnect and power on every node
#   deploy/compose.sh exec NODE ...    run a command there, such as: berth status
#   deploy/compose.sh logs [NODE]
#   deploy/compose.sh down             remove everything, including the fleet's state
#   deploy/compose.sh build            build the node image (up also does this)
#   deploy/compose.sh base             build the base image debian:12-slim on a machine that cannot pull one
#
# To run two fleets, give each its own COMPOSE_PROJECT_NAME and BERTH_NET (such as 10.79.0).
set -euo pipefail
case ${1:-} in -h | --help) exec sed -n '2,/^set /s/^# \{0,1\}//p' "$0" ;; esac
cd "$(dirname "$0")/.."
export COMPOSE_PROJECT_NAME=${COMPOSE_PROJECT_NAME:-berth}
net=${BERTH_NET:-10.78.0}
nodes="h1 h2 h3 w"

if docker compose version > /dev/null 2>&1; then compose=(docker compose); else compose=(docker-compose); fi
compose+=(-f docker-compose.yml)
# Without /dev/kvm, or with BERTH_WITHOUT_KVM=yes, QEMU emulates the guests' CPUs.
if [ -c /dev/kvm ] && [ -z "${BERTH_WITHOUT_KVM:-}" ]; then compose+=(-f deploy/compose/kvm.yml); fi

log() { printf '%s\n' "$*" >&2; }
usage() { deploy/compose.sh --help >&2; exit 64; }

# Prints the id of a node's container, running or not, or nothing if it does not exist.
container() {
  docker ps -aq --filter "label=com.docker.compose.project=$COMPOSE_PROJECT_NAME" --filter "label=com.docker.compose.service=$1"
}
# Like container, but exits if the container does not exist.
require_container() {
  local id
  id=$(container "${1:?name a node}")
  [ -n "$id" ] || { log "node $1 does not exist: deploy/compose.sh up starts h1, h2 and h3"; exit 4; }
  echo "$id"
}
is_running() { [ "$(docker inspect -f '{{.State.Running}}' "$1")" = true ]; }
is_connected() { [ -n "$(docker inspect -f "{{with index .NetworkSettings.Networks \"$wire\"}}{{.NetworkID}}{{end}}" "$1")" ]; }
wire=${COMPOSE_PROJECT_NAME}_wire
address_of() { case $1 in h1) echo "$net.11" ;; h2) echo "$net.12" ;; h3) echo "$net.13" ;; w) echo "$net.14" ;; esac; }

# All nodes share one image.
build() {
  BERTH_COMMIT=${BERTH_COMMIT:-$(git log -1 --abbrev=10 --format='%h %ct' 2> /dev/null || echo "unknown 0")}
  export BERTH_COMMIT
  "${compose[@]}" build h1 >&2
}

up() {
  local services=(h1 h2 h3) skip_build=
  for option; do
    case $option in
      --witness) services=(h1 h2 w); compose+=(--profile witness) ;;
      --no-build) skip_build=yes ;;
      *) usage ;;
    esac
  done
  [ -n "$skip_build" ] || build
  "${compose[@]}" up -d --no-build "${services[@]}" >&2
  for node in "${services[@]}"; do
    # With fewer than three voters, the fleet still depends on its first host.
    for _ in $(seq 240); do
      docker exec "$(container "$node")" berth status -o json 2> /dev/null | grep -q '"voters_total": 3' && continue 2
      sleep 0.5
    done
    log "$node is not responding, or does not report three voters: see deploy/compose.sh logs $node"
    exit 1
  done
  watch_once
}

heal() {
  for node in $nodes; do
    id=$(container "$node")
    [ -n "$id" ] || continue
    is_connected "$id" || docker network connect --ip "$(address_of "$node")" "$wire" "$id"
    is_running "$id" || docker start "$id" > /dev/null
  done
}

# Prints each node's guests as its own libvirtd reports them, independently of Berth.
watch_once() {
  for node in $nodes; do
    id=$(container "$node")
    [ -n "$id" ] || continue
    if ! is_running "$id"; then echo "$node  powered off"; continue; fi
    link_state=; is_connected "$id" || link_state="disconnected  "
    guests=$(docker exec "$id" virsh -q -c qemu:///system list --all 2>/dev/null | awk '{ n = $2; $1 = $2 = ""; sub(/^ +/, ""); printf "%s: %s  ", n, $0 }' || true)
    echo "$node  $link_state${guests:-no guest}"
  done
}

watch_fleet() {
  [ "${1:-}" = --once ] && { watch_once; return; }
  while :; do
    text=$(watch_once)
    for node in $nodes; do
      id=$(container "$node")
      if [ -n "$id" ] && is_running "$id"; then status=$(docker exec "$id" berth status 2>&1 | sed "s/^/  /" || true); break; fi
    done
    clear 2> /dev/null || true
    printf '%s\n\nas %s sees it:\n%s\n' "$text" "${node:-no host}" "${status:-}"
    sleep 2
  done
}

make_base() {
  local image=${BERTH_BASE:-debian:12-slim}
  # Not local, because the EXIT trap runs after this function has returned.
  tar=$(mktemp --suffix .tar)
  trap 'rm -f "$tar"' EXIT
  # Copy this machine's CA certificates, because a machine that cannot pull an image often has its own CA.
  local trust=()
  [ ! -e /etc/ssl/certs/ca-certificates.crt ] ||
    trust=(--customize-hook='upload /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt')
  # Reuse this machine's package cache. Omit documentation, as the official slim image does.
  mmdebstrap --quiet --variant=minbase --include="ca-certificates${BERTH_BASE_PACKAGES:+,$BERTH_BASE_PACKAGES}" \
    --dpkgopt=force-unsafe-io --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/doc/*' \
    --dpkgopt='path-include=/usr/share/doc/*/copyright' --dpkgopt='path-exclude=/usr/share/locale/*' \
    --setup-hook='mkdir -p "$1/var/cache/apt/archives"; cp -l /var/cache/apt/archives/*.deb "$1/var/cache/apt/archives" 2> /dev/null || true' \
    --customize-hook='rm -f "$1"/var/cache/apt/archives/*.deb' \
    "${trust[@]}" bookworm "$tar"
  docker import "$tar" "$image"
}

case ${1:-} in
  up) shift; up "$@" ;;
  watch) watch_fleet "${2:-}" ;;
  partition) id=$(require_container "${2:-}"); docker network disconnect "$wire" "$id" ;;
  kill) id=$(require_container "${2:-}"); docker kill "$id" > /dev/null ;;
  heal) heal ;;
  exec) id=$(require_container "${2:-}"); shift 2; docker exec "$id" "$@" ;;
  logs) shift; "${compose[@]}" --profile witness logs --tail=200 "$@" ;;
  down) "${compose[@]}" --profile witness down -v --remove-orphans >&2 ;;
  build) build ;;
  base) make_base ;;
  *) usage ;;
esac
