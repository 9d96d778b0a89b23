# A demo fleet of three nodes, each with its own libvirtd, QEMU guests, dead-man and agent.
#
#   docker compose up -d           or deploy/compose.sh up, which uses /dev/kvm if present and waits for the fleet
#   deploy/compose.sh partition h1 | heal | kill h1 | watch | down
#
# The profile `witness` adds a node that only votes. `deploy/compose.sh up --witness` starts h1, h2 and w.
x-node: &node
  image: ${BERTH_IMAGE:-berth-node}
  build:
    context: .
    dockerfile: deploy/compose/Dockerfile
    network: host
    args:
      BASE: ${BERTH_BASE:-debian:12-slim}
      # A Debian package from deploy/deb.sh, in this directory. Empty: the package is built from the checkout.
      PACKAGE: ${BERTH_PACKAGE:-}
      COMMIT: ${BERTH_COMMIT:-unknown 0}
  # libvirtd needs these to create networks and guests. The container need not be privileged.
  cap_add: [NET_ADMIN, SYS_ADMIN, SYS_NICE, IPC_LOCK, SYS_PTRACE]
  security_opt: ["seccomp=unconfined", "apparmor=unconfined"]
  # As on a real host, /run does not survive a power cut.
  tmpfs: ["/run:exec"]
  volumes:
    - fleet:/fleet
    - ./deploy/compose/config.yaml:/etc/berth/config.yaml:ro
    - ./deploy/compose/policy:/etc/berth/policy:ro
  stop_grace_period: 20s
  healthcheck:
    test: ["CMD", "berth", "status"]
    interval: 10s
    timeout: 10s
    start_period: 60s

services:
  h1:
    <<: *node
    hostname: h1
    environment: { BERTH_FOUNDS: "h2 h3 w", BERTH_PROFILE: "${BERTH_PROFILE:-lan-guarded}" }
    networks: { wire: { ipv4_address: "${BERTH_NET:-10.78.0}.11" } }
  h2:
    <<: *node
    hostname: h2
    networks: { wire: { ipv4_address: "${BERTH_NET:-10.78.0}.12" } }
  h3:
    <<: *node
    hostname: h3
    networks: { wire: { ipv4_address: "${BERTH_NET:-10.78.0}.13" } }
  w:
    <<: *node
    hostname: w
    profiles: [witness]
    environment: { BERTH_WITNESS: "yes" }
    networks: { wire: { ipv4_address: "${BERTH_NET:-10.78.0}.14" } }

networks:
  wire:
    ipam:
      config:
        - subnet: ${BERTH_NET:-10.78.0}.0/24

volumes:
  # Passes join tokens from the first node to the others.
  fleet: {}
