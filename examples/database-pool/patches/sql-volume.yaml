# Talos mounts the data disk at /var/mnt/sql.
apiVersion: v1alpha1
kind: UserVolumeConfig
name: sql
provisioning:
  diskSelector: { match: "!system_disk" }
  minSize: 50GiB
  grow: true
