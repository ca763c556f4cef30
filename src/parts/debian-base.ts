import type { DebianBase } from "../clients/registry/recipe.ts";

const runtimeLibraries = [
  "libacl1",
  "libattr1",
  "libaudit1",
  "libblkid1",
  "libbsd0",
  "libc6",
  "libcap-ng0",
  "libcap2",
  "libcrypt1",
  "libedit2",
  "libgcc-s1",
  "libgmp10",
  "libip4tc2",
  "libip6tc2",
  "libjansson4",
  "libkmod2",
  "liblzma5",
  "libmd0",
  "libmnl0",
  "libmount1",
  "libnetfilter-conntrack3",
  "libnfnetlink0",
  "libnftables1",
  "libnftnl11",
  "libpam0g",
  "libpcre2-8-0",
  "libselinux1",
  "libsmartcols1",
  "libssl3",
  "libtinfo6",
  "libudev1",
  "libuuid1",
  "libxtables12",
  "libzstd1",
  "zlib1g",
];

const drop = [
  // Needs libsystemd, and there is no login here.
  "usr/bin/lslogins",
  "etc/apparmor.d",
  "etc/bash_completion.d",
  "etc/init.d",
  "etc/default",
  "etc/cron.d",
  "usr/lib/systemd",
  "usr/lib/x86_64-linux-gnu/gconv",
  "usr/lib/x86_64-linux-gnu/audit",
  "usr/lib/x86_64-linux-gnu/perl5",
  "usr/lib/locale",
  "usr/share/bash-completion",
  "usr/share/bug",
  "usr/share/doc",
  "usr/share/doc-base",
  "usr/share/info",
  "usr/share/initramfs-tools",
  "usr/share/lintian",
  "usr/share/locale",
  "usr/share/man",
  "usr/share/menu",
];

/** The base for images whose programs set up mounts and packet filters: kubelet, kube-proxy and flannel. */
export const imageBase: DebianBase = {
  packages: [
    ...runtimeLibraries,
    "ca-certificates",
    "conntrack",
    "coreutils",
    "dash",
    "iptables",
    "kmod",
    "mount",
    // Provides /etc/protocols. Without it, nft prints tcp as "6", so kube-proxy does not recognize its own map entries
    // and deletes them on every full sync (at startup and hourly), which breaks all Services.
    "netbase",
    "nftables",
    "util-linux",
  ],
  drop: [...drop, "usr/lib/udev", "etc/pam.d", "usr/lib/mime"],
};

/** nginx with what it is linked to, and nothing else: no shell. */
export const nginxBase: DebianBase = {
  packages: ["libc6", "libcrypt1", "libpcre2-8-0", "libssl3", "nginx", "nginx-common", "zlib1g"],
  drop: [
    ...drop,
    "etc/logrotate.d",
    "etc/nginx/modules-available",
    "etc/nginx/modules-enabled",
    "etc/nginx/sites-available",
    "etc/nginx/sites-enabled",
    "etc/nginx/snippets",
    "etc/ufw",
    "usr/lib/x86_64-linux-gnu/engines-3",
    "usr/share/nginx",
    "usr/share/vim",
    "var/lib/nginx",
    "var/log",
    "var/www",
  ],
};

/** What a node needs besides the Talos programs. */
export const nodeBase: DebianBase = {
  packages: [
    ...imageBase.packages,
    "e2fsprogs",
    "ethtool",
    "findutils",
    "grep",
    "iproute2",
    "libbpf1",
    "libcom-err2",
    "libelf1",
    "libext2fs2",
    "libgssapi-krb5-2",
    "libinih1",
    "libk5crypto3",
    "libkeyutils1",
    "libkrb5-3",
    "libkrb5support0",
    "libss2",
    "libtirpc3",
    "liburcu8",
    "logsave",
    "sed",
    "xfsprogs",
  ],
  drop: [
    ...drop,
    "etc/pam.d",
    // Their libraries (ICU, Berkeley DB, device mapper, ATM) would weigh more than all the rest.
    "usr/sbin/arpd",
    "usr/sbin/e2scrub",
    "usr/sbin/e2scrub_all",
    "usr/sbin/xfs_io",
    "usr/sbin/xfs_scrub",
    "usr/sbin/xfs_scrub_all",
    "usr/lib/x86_64-linux-gnu/tc/q_atm.so",
  ],
};

/** Cilium's agent compiles its BPF programs on each node, with clang but without any of its headers. */
export const ciliumBase: DebianBase = {
  packages: [
    ...imageBase.packages,
    "bash",
    "bpftool",
    "clang-19",
    "findutils",
    "grep",
    "iproute2",
    "ipset",
    "libbpf1",
    "libclang-cpp19",
    "libcom-err2",
    "libelf1",
    "libffi8",
    "libgssapi-krb5-2",
    "libicu72",
    "libipset13",
    "libk5crypto3",
    "libkeyutils1",
    "libkrb5-3",
    "libkrb5support0",
    "libllvm19",
    "libstdc++6",
    "libtirpc3",
    "libxml2",
    "libz3-4",
    "sed",
  ],
  drop: [...imageBase.drop, "usr/sbin/arpd", "usr/lib/x86_64-linux-gnu/tc/q_atm.so"],
};

/** The shell and tools that the lab adds to the official Talos image. */
export const busyboxBase: DebianBase = { packages: ["busybox-static"], drop: [] };

/** The shell in restic's image. Unlike Alpine's BusyBox, Debian's has no flock and no mountpoint. */
export const resticBase: DebianBase = {
  packages: [
    "busybox-static",
    "ca-certificates",
    "libblkid1",
    "libc6",
    "libmount1",
    "libpcre2-8-0",
    "libselinux1",
    "util-linux",
  ],
  drop: imageBase.drop,
};

/** As apt names the packages of another release. Talos calls features of xfsprogs and systemd that Debian 12 lacks. */
const fromTrixie = (names: string) => names.split(/\s+/).map((name) => `${name}/trixie`);

const vmLibraries = `busybox-static dosfstools kmod libblkid1 libc6 libcap2 libdevmapper1.02.1 libgcc-s1 libinih1 liblzma5
  libpcre2-8-0 libselinux1 libssl3t64 libudev1 liburcu8t64 libuuid1 libxxhash0 libzstd1 xfsprogs zlib1g`;
const vmDrop = [...drop.filter((path) => !/gconv|systemd/.test(path)), "usr/share/grub"];

/** What Talos calls in a virtual machine. */
export const vmNodeBase: DebianBase = {
  packages: [
    "ca-certificates",
    ...fromTrixie(`${vmLibraries} cryptsetup-bin dmsetup e2fsprogs iptables libacl1 libaio1t64 libaudit1 libbsd0
      libcap-ng0 libcom-err2 libcrypt1 libcryptsetup12 libdevmapper-event1.02.1 libedit2 libext2fs2t64 libgmp10
      libjansson4 libjson-c5 libkmod2 libmd0 libmnl0 libmount1 libnftables1 libnftnl11 libpam0g libpopt0 libseccomp2
      libsystemd-shared libsystemd0 libtinfo6 libxtables12 lvm2 mdadm netbase nftables udev`),
  ],
  // Talos takes an existing /var/lib to mean that /var is mounted.
  drop: [...vmDrop, "usr/lib/x86_64-linux-gnu/gconv", "usr/lib/systemd", "usr/lib/udev/hwdb.d", "var/lib"],
};

/** What the Talos installer and imager call. */
export const vmInstallerBase: DebianBase = {
  packages:
    fromTrixie(`${vmLibraries} cpio grub-common grub-efi-amd64-bin grub-pc-bin grub2-common libefiboot1t64
    libefivar1t64 liblz4-1 liblzo2-2 mtools squashfs-tools systemd-boot-efi xz-utils zstd`),
  drop: vmDrop,
};

/** The same series as the kernel of Talos. */
export const vmKernelBase: DebianBase = {
  packages: ["linux-image-6.18.15+deb13-amd64/trixie-backports"],
  drop: [],
};
