# yaml-language-server: $schema=../../docs/schemas/castle.schema.json
#
# A lab cluster on this machine: three control planes, two workers and a VIP, with Flux, MetalLB, Traefik,
# certificates and a site. `npm start` creates it and publishes the example blog.
# The name, the hypervisor and `gitops: {}` alone would give the same cluster, without metrics-server.
castle: fortress
hypervisor: lab

network:
  cidr: 192.168.1.0/24
  gateway: 192.168.1.1
  # The address of the Kubernetes API, held by one control plane at a time.
  vip: 192.168.1.210

nodes:
  # .211, .212 and .213. etcd needs two of them for quorum, so one can fail.
  controlPlanes: { count: 3, from: 192.168.1.211, cores: 2, memory: 2GiB, disk: 10GiB }
  # .214 and .215.
  workers: { count: 2, from: 192.168.1.214, cores: 2, memory: 2GiB, disk: 10GiB }

# No versions are pinned: a new lab uses the newest Talos that this host's kernel can boot, and a compatible Kubernetes.

# The Git repository that defines everything in the cluster. A lab hosts it on its own Git server.
gitops: { branch: main, path: clusters/fortress }

# MetalLB assigns these addresses. The ingress gets the first one.
loadBalancer: { pool: 192.168.1.230-192.168.1.239 }

# Traefik, with certificates from the lab's own CA instead of Let's Encrypt.
ingress: { tls: { acme: letsencrypt } }

# For kubectl top.
monitoring: { metricsServer: true }

# `npm start` creates the blog's repository from examples/blog, with the lab's Git server as its remote.
# To change the blog: edit, git commit, git push, castle publish.
sites:
  - { name: blog, host: blog.fortress.lan, source: ../blog-src, image: registry.lan/fortress/blog }
