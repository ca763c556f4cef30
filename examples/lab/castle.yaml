# yaml-language-server: $schema=../../docs/schemas/castle.schema.json
#
# The fortress of the chronicle, in the lab: three control planes, two workers, one VIP, and on top of it Flux, MetalLB,
# Traefik, certificates and a site, all on this machine. `npm start` raises it and ends with the example blog online.
# The name, the hypervisor and `gitops: {}` alone would give the same castle, without metrics-server.
castle: fortress
hypervisor: lab

network:
  cidr: 192.168.1.0/24
  gateway: 192.168.1.1
  # The single entry point of the Kubernetes API; one control plane at a time holds it.
  vip: 192.168.1.210

nodes:
  # The distributed brain: .211, .212, .213. etcd's quorum is 2, so one of them may be lost.
  controlPlanes: { count: 3, from: 192.168.1.211, cores: 2, memory: 2GiB, disk: 10GiB }
  # The operational arms: .214, .215.
  workers: { count: 2, from: 192.168.1.214, cores: 2, memory: 2GiB, disk: 10GiB }

# No versions are pinned: a new lab takes the newest Talos that this host's kernel can boot, and a Kubernetes that fits it.

# The Git repository that owns all that runs in the cluster; in a lab one on the lab's own Git server.
gitops: { branch: main, path: clusters/fortress }

# MetalLB gives these addresses out; the first is the ingress'.
loadBalancer: { pool: 192.168.1.230-192.168.1.239 }

# Traefik, with certificates of the lab's own authority, which stands in for Let's Encrypt.
ingress: { tls: { acme: letsencrypt } }

# For kubectl top.
monitoring: { metricsServer: true }

# The blog's repository: `npm start` makes it from examples/blog, with the lab's Git server as its remote. From then on:
# edit, git commit, git push, castle publish.
sites:
  - { name: blog, host: blog.fortress.lan, source: ../blog-src, image: registry.lan/fortress/blog }
