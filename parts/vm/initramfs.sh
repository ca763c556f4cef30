# Turns /tmp/rootfs and Debian's kernel in /tmp/kernel into the files that the Talos imager reads, in /tmp/assets.
# Runs with BusyBox, in the installer's root file system.
set -eu -o pipefail
cd /tmp
release=$(ls kernel/lib/modules)
source=/tmp/kernel/lib/modules/$release
target=/tmp/rootfs/lib/modules/$release

# Debian's kernel has these as modules, and that of Talos has them built in. They are loaded before Talos starts.
early='loop squashfs overlay configfs efivarfs virtio_net virtio_scsi virtio_blk virtio_console sd_mod sr_mod ata_piix ahci
  isofs xfs vfat nls_cp437 nls_ascii nls_utf8 dm_crypt aesni_intel button evdev br_netfilter nf_tables nf_conntrack'
late='ext4 veth vxlan dummy tun 8021q bonding wireguard algif_skcipher algif_hash xts sch_ingress cls_bpf nfs nfsv4'
filters=$(find "$source"/kernel/net -path '*/netfilter/*.ko.xz' | sed 's,.*/,,; s,\..*,,')

# Prints the files of modules and of their dependencies, in the order in which they load.
list_modules() {
  root=$1
  shift
  modprobe -C /dev/null -d "$root" -S "$release" --show-depends -a "$@" | awk '$1 == "insmod" && !seen[$2]++ { print $2 }'
}

depmod -b kernel "$release"
# The modules keep their signatures, which Talos enforces.
for file in $(list_modules /tmp/kernel $early $late $filters); do
  copy=$target/${file#"$source"/}
  mkdir -p "${copy%/*}"
  xz -dc "$file" >"${copy%.xz}"
done
cp "$source"/modules.builtin "$source"/modules.builtin.modinfo "$source"/modules.order "$target"
depmod -b rootfs "$release"
# Talos reads the list of built-in modules under the name of its own kernel.
ln -s "$release" "rootfs/lib/modules/$(grep -aom1 '6\.[0-9]*\.[0-9]*-talos' rootfs/usr/bin/init | sed -n 1p)"

mkdir -p initramfs/modules
cp /usr/bin/busybox initramfs/
{
  echo '#!/busybox sh'
  for file in $(list_modules /tmp/rootfs $early); do
    cp "$file" initramfs/modules/
    echo "/busybox insmod /modules/${file##*/}"
  done
  echo 'exec /talos-init'
} >initramfs/init
chmod 755 initramfs/init
mksquashfs rootfs initramfs/rootfs.sqsh -quiet -no-progress -all-root -comp zstd -Xcompression-level 5

mkdir assets
(cd initramfs && find . | sort | cpio --quiet -o -H newc) | zstd -q >assets/initramfs.xz
cp "kernel/boot/vmlinuz-$release" assets/vmlinuz
mv /usr/lib/systemd/boot/efi/linuxx64.efi.stub assets/systemd-stub.efi
mv /usr/lib/systemd/boot/efi/systemd-bootx64.efi assets/systemd-boot.efi
