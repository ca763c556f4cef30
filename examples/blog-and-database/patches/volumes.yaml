# Talos mounts the data disk at /var/mnt/volumes. Use that as Longhorn's defaultDataPath.
apiVersion: v1alpha1
kind: UserVolumeConfig
name: volumes
provisioning:
  diskSelector: { match: "!system_disk" }
  minSize: 50GiB
  grow: true
---
machine:
  kubelet:
    extraMounts:
      - type: bind
        source: /var/mnt/volumes
        destination: /var/mnt/volumes
        options: [bind, rshared, rw]
