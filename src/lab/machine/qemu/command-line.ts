import type { MachineConfig, VirtualDisk, VirtualHardware } from "../machine.ts";
import { cableName } from "../names.ts";

/** The files of one boot. */
export interface BootFiles {
  readonly pid: string;
  /** The socket for QMP. */
  readonly monitor: string;
  readonly console: string;
  readonly cloudInit: string;
  readonly tpmSocket: string;
  /** OVMF's code; undefined for BIOS. */
  readonly firmware: string | undefined;
}

const V2 = "qemu64,+popcnt,+pni,+sse4.1,+sse4.2,+ssse3";
const V3 = `${V2},+aes,+avx,+avx2,+bmi1,+bmi2,+f16c,+fma,+abm,+movbe,+xsave`;
/** Proxmox defines these types itself. QEMU knows the others. */
const CPU_TYPES: Readonly<Record<string, string>> = {
  "x86-64-v2": V2,
  "x86-64-v2-AES": `${V2},+aes`,
  "x86-64-v3": V3,
  "x86-64-v4": `${V3},+avx512f,+avx512bw,+avx512cd,+avx512dq,+avx512vl`,
};

/** QEMU's arguments for a machine, with the device names and IDs that Proxmox uses. */
export function buildArguments(
  config: MachineConfig,
  hardware: VirtualHardware,
  { files, hasKvm }: { readonly files: BootFiles; readonly hasKvm: boolean },
): readonly string[] {
  const { machine, cpu, uuid, efiDisk, tpm, cloudInitSlot, disks } = hardware;
  const model = cpu === "host" && !hasKvm ? "max" : (CPU_TYPES[cpu] ?? cpu);
  const options: (readonly [string, string])[] = [
    ["-name", config.name],
    ["-machine", machine === "q35" ? "q35,smm=on" : "pc"],
    // The default cache of translated code is too small for Kubernetes.
    ["-accel", hasKvm ? "kvm" : "tcg,tb-size=1024"],
    ["-cpu", model],
    ["-smp", String(config.cores)],
    ["-m", String(config.memory)],
    ["-uuid", uuid],
    ["-display", "none"],
    ["-device", "VGA"],
    ["-pidfile", files.pid],
    ["-qmp", `unix:${escape(files.monitor)},server=on,wait=off`],
    ["-chardev", `file,id=console,append=on,path=${escape(files.console)}`],
    ["-serial", "chardev:console"],
    ["-device", "virtio-scsi-pci,id=scsihw0"],
    ...disks.flatMap(listDiskOptions),
    ...config.cards.flatMap(({ mac, mtu }, index) => [
      [
        "-netdev",
        `tap,id=net${index},ifname=${cableName(config.vmid, index)},script=no,downscript=no`,
      ] as const,
      [
        "-device",
        `virtio-net-pci,netdev=net${index},${locateCard(index)}mac=${mac},romfile=${mtu ? `,host_mtu=${mtu}` : ""}`,
      ] as const,
    ]),
  ];
  if (cloudInitSlot !== undefined) {
    const drive = `drive-${cloudInitSlot}`;
    options.push(
      ["-drive", `if=none,id=${drive},media=cdrom,format=raw,file=${escape(files.cloudInit)}`],
      ["-device", `ide-cd,bus=ide.1,drive=${drive},id=${cloudInitSlot}`],
    );
  }
  if (files.firmware !== undefined && efiDisk !== undefined) {
    options.push(
      ["-drive", `if=pflash,unit=0,format=raw,readonly=on,file=${escape(files.firmware)}`],
      ["-drive", `if=pflash,unit=1,format=raw,file=${escape(efiDisk)}`],
    );
  }
  if (tpm !== undefined) {
    options.push(
      ["-chardev", `socket,id=tpmchar,path=${escape(files.tpmSocket)}`],
      ["-tpmdev", "emulator,id=tpmdev,chardev=tpmchar"],
      ["-device", "tpm-tis,tpmdev=tpmdev"],
    );
  }
  if (config.agentDevice === true) {
    options.push(
      ["-chardev", "null,id=qga0"],
      ["-device", "virtio-serial"],
      ["-device", "virtserialport,chardev=qga0,name=org.qemu.guest_agent.0"],
    );
  }
  return ["-nodefaults", "-no-user-config", "-daemonize", ...options.flat()];
}

/** Proxmox puts the first six cards into PCI slots 18 to 23, from which udev derives names such as ens18. */
function locateCard(index: number): string {
  return index < 6 ? `addr=0x${(18 + index).toString(16)},` : "";
}

/** Without a serial number, a SCSI disk identifies itself by the name of its drive. */
function listDiskOptions({
  slot,
  file,
  serial,
  wwn,
  ssd,
  bootIndex,
}: VirtualDisk): (readonly [string, string])[] {
  const lun = /^scsi(\d+)$/.exec(slot)?.[1];
  const device = [
    lun === undefined ? "virtio-blk-pci" : `scsi-hd,bus=scsihw0.0,channel=0,scsi-id=0,lun=${lun}`,
    `drive=drive-${slot},id=${slot}`,
    ...(serial === undefined ? [] : [`serial=${escape(serial)}`]),
    ...(wwn === undefined || lun === undefined ? [] : [`wwn=${escape(wwn)}`]),
    ...(ssd && lun !== undefined ? ["rotation_rate=1"] : []),
    ...(bootIndex === undefined ? [] : [`bootindex=${100 + bootIndex}`]),
  ];
  return [
    ["-drive", `if=none,id=drive-${slot},format=raw,discard=on,detect-zeroes=unmap,file=${escape(file)}`],
    ["-device", device.join(",")],
  ];
}

/** A comma ends a value unless it is doubled. */
function escape(value: string): string {
  return value.replaceAll(",", ",,");
}
