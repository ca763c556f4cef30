#!/bin/bash
# Runs the self-test and three control planes in virtual machines with KVM and the official images, and checks that a file
# on a volume survives an upgrade, its rollback, and new machines.
# Needs root and internet access. Usage: official-vms.sh nodeID|tpm
set -euo pipefail
key=$1
from=v1.14.0 to=v1.14.1
program=$(realpath "$(dirname "$0")/../bin/castle.js")
castle() { node "$program" "$@"; }
kubectl() { castle kubectl -- "$@"; }
cd "$(mktemp -d)"

finish() {
  [ "$1" = 0 ] || for index in 1 2 3; do castle lab logs "official-cp-$index" | tail -n 100 || true; done
  castle lab down --yes --delete-volumes
}
trap 'finish $?' EXIT

cat >castle.yaml <<EOF
castle: official
hypervisor: { lab: { driver: qemu } }
nodes:
  controlPlanes: { count: 3, memory: 3GiB, workloads: true }
  workers: { count: 0 }
storage: { size: 2GiB }
disks: { encryption: { key: $key, state: true } }
talos: { version: $from, kernelArgs: [castle.test=1] }
EOF

# Runs a command in the volume, and prints its output.
run_on_volume() {
  kubectl apply -f - >&2 <<EOF
{ apiVersion: v1, kind: PersistentVolumeClaim, metadata: { name: data },
  spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } } }
---
{ apiVersion: v1, kind: Pod, metadata: { name: shell }, spec: {
  restartPolicy: Never,
  containers: [{ name: shell, image: "registry.k8s.io/e2e-test-images/busybox:1.36.1-1", command: [sh, -ec, "$1"],
    workingDir: /data, volumeMounts: [{ name: data, mountPath: /data }] }],
  volumes: [{ name: data, persistentVolumeClaim: { claimName: data } }] } }
EOF
  kubectl wait pod/shell '--for=jsonpath={.status.phase}=Succeeded' --timeout=300s >&2
  kubectl logs shell
  kubectl delete pod/shell >&2
}

# Arguments: the expected text, and the command that prints it.
expect() {
  local output
  output=$("${@:2}")
  grep -qE -- "$1" <<<"$output" || { echo "expected $1 from ${*:2}, got: $output" >&2; exit 1; }
}

check_cluster() {
  castle health
  for address in 192.168.1.{211..213}; do
    expect "VERSION_ID=$1" castle talosctl -- -n "$address" read /etc/os-release
    expect castle.test=1 castle talosctl -- -n "$address" read /proc/cmdline
    [ "$key" != tpm ] || expect "secureBoot: true" castle talosctl -- -n "$address" get securitystates -o yaml
  done
  expect '^kept$' run_on_volume "cat file"
}

# Unlike a lab without internet access, this one must not skip the upgrade.
report=$(sed "s/version: $from/version: $to/" castle.yaml >next.yaml && castle selftest -f next.yaml --yes --install-tools)
expect "Upgrade Talos +passed" echo "$report"

castle up
expect "qemu \(KVM\)" castle lab status
expect "^vm-image-.* pulled " castle parts list
run_on_volume "echo kept >file"
castle backup
check_cluster "$from"

castle upgrade --talos "$to" --no-verify
check_cluster "$to"

castle upgrade --undo
check_cluster "$from"

castle down --yes
castle up
check_cluster "$from"
