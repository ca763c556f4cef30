# yaml-language-server: $schema=../../docs/schemas/castle.schema.json
#
# A cluster on three Proxmox hosts, with one control plane on each, so that any one host can fail.
# The API token comes from the environment; docs/tutorials/first-cluster.md shows how to create one. Put the hosts' CA certificate
# in hypervisor.proxmox.ca. Every address must be unused in your network.
castle: fortress

hypervisor:
  proxmox:
    endpoint: https://pve1.lan:8006
    nodes: [pve1, pve2, pve3]
    datastore: local-lvm
    # Its content types must include import.
    imageDatastore: local
    bridge: vmbr0

network:
  cidr: 192.168.1.0/24
  gateway: 192.168.1.1
  vip: 192.168.1.210
  dns: [192.168.1.1]
  ntp: [time.cloudflare.com]

nodes:
  controlPlanes: { count: 3, from: 192.168.1.211, cores: 2, memory: 4GiB, disk: 20GiB }
  workers: { count: 2, from: 192.168.1.214, cores: 4, memory: 8GiB, disk: 50GiB }
  # Strategic merge patches for one node's Talos machine config.
  patches:
    fortress-worker-1:
      - machine: { nodeLabels: { disk: fast } }

talos:
  # renovate: datasource=github-releases depName=siderolabs/talos
  version: v1.14.1
  extensions: [siderolabs/qemu-guest-agent]

kubernetes:
  # renovate: datasource=docker depName=ghcr.io/siderolabs/kubelet
  version: v1.37.3
