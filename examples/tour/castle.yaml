# The README's tour: a cluster, and the Flux repository around this file. No command of the tour creates anything.
castle: home
hypervisor: lab

nodes:
  controlPlanes: { count: 3 }
  workers: { count: 2 }
