import type { Role } from "../castle.ts";
import { DEFAULT_SIZE, type HypervisorKind, LAB_HOSTS, MIN_DISK_GIB, MIN_MEMORY_MIB } from "../defaults.ts";
import type { Draft } from "../draft.ts";
import { formatPath, type Path } from "../problem.ts";
import { resolveTaints, taints } from "../labels.ts";
import { hypervisorKind, isOutsideLab, outline, POOLS } from "../outline.ts";
import { checkProxmoxOptions } from "../proxmox-options.ts";
import { formatSize, parseSize } from "../size.ts";
import { checkDevices } from "./devices.ts";
import { listItems, listMembers, OVERRIDES } from "./members.ts";
import { checkNames } from "./names.ts";

/** As etcd recommends, because more members only slow down writes. */
const MAX_CONTROL_PLANES = 7;
const MAX_POOLS = 50;
const MAX_NODES = 1000;
const MAX_MEMORY_MIB = 16 * 1024 * 1024;
const MAX_DISK_MIB = 64 * 1024 * 1024;

/** Checks the nodes' counts, names, hosts and hardware. */
export function checkNodes(draft: Draft): void {
  checkTotals(draft);
  const { groups } = outline(draft);
  for (const { section } of groups) checkOneWay(draft, section);
  checkQuorum(draft, ["nodes", "controlPlanes"]);
  checkNames(draft);
  checkMetal(draft);
  const overrides = listMembers(draft).map(({ name, group }) => ({
    section: [...OVERRIDES, name],
    role: group.role,
  }));
  const sizesOfVms = listSizesOfVms(draft);
  for (const { section, role } of [...groups, ...overrides]) {
    checkSizes(draft, { section, role }, sizesOfVms);
    checkHosts(draft, section);
    checkTaints(draft, [...section, "taints"]);
    checkProxmoxOptions(draft, [...section, "proxmox"]);
  }
  checkDataDisk(draft, ["storage"]);
  checkDevices(draft);
}

function checkTotals(draft: Draft): void {
  const hint = "split them into several clusters";
  const limit = (found: string, count: number, most: number) => {
    if (count > most)
      draft.problem(POOLS, { message: `${found}, expected at most ${most}`, hint, part: "key" });
  };
  const [pools, nodes] = [draft.keys(POOLS).length, listMembers(draft).length];
  limit(`nodes.pools has ${pools} pools`, pools, MAX_POOLS);
  limit(`the cluster has ${nodes} nodes`, nodes, MAX_NODES);
}

function checkHosts(draft: Draft, section: Path): void {
  const one = [...section, "host"];
  const several = [...section, "hosts"];
  if (draft.text(one) !== undefined && draft.texts(several) !== undefined) {
    const message = `${formatPath(section)} has both host and hosts`;
    draft.problem(several, { message, hint: "keep one of them", part: "key" });
  }
  if (!draft.isIntact(["hypervisor"])) return;
  const list =
    hypervisorKind(draft) === "lab" ? ["hypervisor", "lab", "hosts"] : ["hypervisor", "proxmox", "nodes"];
  const only = draft.text(["hypervisor", "proxmox", "node"]);
  const hosts = draft.texts(list) ?? (only === undefined ? LAB_HOSTS : [only]);
  for (const path of [one, ...listItems(draft, several)]) {
    const host = draft.text(path);
    if (host === undefined || hosts.includes(host)) continue;
    draft.problem(path, {
      message: `${formatPath(path)} is ${host}, expected one of the hypervisor's hosts: ${hosts.join(", ")}`,
      hint: `correct the name, or list ${host} in ${formatPath(list)}`,
    });
  }
}

function checkTaints(draft: Draft, path: Path): void {
  const pairs = resolveTaints(taints.optional().parse(draft.value(path))).map(
    ({ key, effect }) => `${key}:${effect}`,
  );
  const index = pairs.findIndex((pair, position) => pairs.indexOf(pair) < position);
  if (index < 0) return;
  draft.problem([...path, index], {
    message: `${formatPath(path)} has ${pairs[index]} twice`,
    hint: "Kubernetes allows one value for each key and effect",
  });
}

function checkOneWay(draft: Draft, section: Path): void {
  const addresses = [...section, "addresses"];
  const others = ["count", "from"].filter((key) => draft.has([...section, key]));
  if (!draft.has(addresses) || others.length === 0) return;
  const message = `${formatPath(addresses)} cannot be combined with ${others.join(" and ")}`;
  draft.problem(addresses, { message, hint: "keep addresses, or count and from", part: "key" });
}

function checkQuorum(draft: Draft, section: Path): void {
  const key = ["addresses", "count"].find((one) => draft.has([...section, one])) ?? "names";
  const listed = key !== "count";
  const path = [...section, key];
  const count = listed ? draft.texts(path)?.length : draft.number(path);
  if (count === undefined || !draft.isIntact(path)) return;
  const hint = "use an odd number: 1, 3 or 5";
  const name = formatPath(path);
  // A running cluster may have two on its way to three, and an adopted one any number.
  if (count % 2 === 0 && count !== 2 && (count === 0 || !draft.has(["adopted"]))) {
    const why = count === 0 ? "etcd needs a member" : `${count} tolerate no more failures than ${count - 1}`;
    const description = listed ? `lists ${count} control planes` : `is ${count}`;
    draft.problem(path, { message: `${name} ${description}, expected an odd number: ${why}`, hint });
  } else if (count > MAX_CONTROL_PLANES) {
    const message = `${name} specifies ${count} control planes, expected at most ${MAX_CONTROL_PLANES}`;
    draft.problem(path, { message, hint: "etcd gets slower with every member; add workers instead" });
  }
}

/** The paths of the sizes that apply to a virtual machine in a lab, which needs as much as one on Proxmox. */
function listSizesOfVms(draft: Draft): ReadonlySet<string> {
  const usual = draft.text(["hypervisor", "lab", "driver"]);
  const vms = listMembers(draft).filter(({ locate }) => draft.text(locate("driver").path, usual) === "qemu");
  return new Set(vms.flatMap(({ locate }) => ["memory", "disk"].map((key) => formatPath(locate(key).path))));
}

function checkSizes(
  draft: Draft,
  { section, role }: { readonly section: Path; readonly role: Role },
  sizesOfVms: ReadonlySet<string>,
): void {
  // If the hypervisor is invalid, use the more lenient limits to avoid follow-on errors.
  const kindOf = (path: Path): HypervisorKind =>
    sizesOfVms.has(formatPath(path)) || isOutsideLab(draft) ? "proxmox" : "lab";
  const what = role === "controlplane" ? "a control plane" : "a worker";
  // Machines that already run have enough.
  const isAdopted = draft.has(["adopted"]);
  const memory = [...section, "memory"];
  checkLimits(draft, memory, {
    least: isAdopted ? 1 : MIN_MEMORY_MIB[kindOf(memory)][role],
    most: MAX_MEMORY_MIB,
    what,
    usual: DEFAULT_SIZE[kindOf(memory)][role].memory,
  });
  const disk = [...section, "disk"];
  checkLimits(draft, disk, {
    least: isAdopted ? 1 : MIN_DISK_GIB[kindOf(disk)] * 1024,
    most: MAX_DISK_MIB,
    what,
    usual: DEFAULT_SIZE[kindOf(disk)][role].disk,
  });
  checkWholeGib(draft, disk);
  for (const data of listItems(draft, [...section, "disks"])) checkDataDisk(draft, data);
  checkDataDisk(draft, [...section, "storage"]);
}

function checkDataDisk(draft: Draft, disk: Path): void {
  const size = [...disk, "size"];
  checkLimits(draft, size, { least: 1024, most: MAX_DISK_MIB, what: "a data disk", usual: "100GiB" });
  checkWholeGib(draft, size);
}

function checkWholeGib(draft: Draft, disk: Path): void {
  const text = draft.text(disk);
  const mebibytes = text === undefined ? undefined : parseSize(text);
  if (mebibytes !== undefined && mebibytes % 1024 !== 0) {
    const hint = `round up to ${formatSize(Math.ceil(mebibytes / 1024) * 1024)}`;
    draft.problem(disk, { message: `${formatPath(disk)} is ${text}, expected whole GiB`, hint });
  }
}

interface Limits {
  readonly least: number;
  readonly most: number;
  readonly what: string;
  readonly usual: string;
}

function checkLimits(draft: Draft, path: Path, { least, most, what, usual }: Limits): void {
  const text = draft.text(path);
  const size = text === undefined ? undefined : parseSize(text);
  if (size === undefined || (size >= least && size <= most)) return;
  const limit = size < least ? `at least ${formatSize(least)}` : `at most ${formatSize(most)}`;
  const message = `${formatPath(path)} is ${text}, expected ${limit} for ${what}`;
  draft.problem(path, { message, hint: `usual: ${usual}` });
}

/** The keys that describe a virtual machine. */
const VM_KEYS = [
  "cores memory disk host hosts vmid vmIds datastore cpuType machine firmware driver",
  "disks storage nics pci usb proxmox",
].flatMap((line) => line.split(" "));

const HINTS: Readonly<Record<string, string>> = {
  disk: "remove it; metal.disk selects the disk for Talos",
  nics: "configure further network cards in patches",
  storage: "castle creates no data disk there; add a UserVolumeConfig to its patches",
};

/** Rejects the settings of virtual machines on physical ones, and virtual machines without a hypervisor. */
function checkMetal(draft: Draft): void {
  for (const { name, group, locate } of listMembers(draft)) {
    const metal = locate("metal").path;
    const own = [...OVERRIDES, name];
    if (draft.has(metal)) {
      // The other nodes of a pool without `metal` need its settings.
      const isPhysicalPool = draft.has([...group.section, "metal"]);
      for (const section of isPhysicalPool ? [group.section, own] : [own]) checkSection(draft, section, name);
    } else if (hypervisorKind(draft) === "none" && draft.isIntact(metal)) {
      draft.problem(metal, {
        message: `${formatPath(metal)} is missing: with hypervisor: none, ${name} must be a physical machine`,
        hint: "add metal: {}, and castle plan lists its disks",
      });
    }
  }
}

function checkSection(draft: Draft, section: Path, node: string): void {
  for (const key of VM_KEYS) {
    const path = [...section, key];
    if (!draft.has(path) || !draft.isIntact(path) || draft.text(path) === "off") continue;
    draft.problem(path, {
      message: `${formatPath(path)} describes a virtual machine, but ${node} is a physical one`,
      hint: HINTS[key] ?? "remove it",
      part: "key",
    });
  }
  const disk = [...section, "metal", "disk"];
  if (typeof draft.value(disk) === "object" && draft.keys(disk).length === 0)
    draft.problem(disk, { message: `${formatPath(disk)} is empty, expected serial, wwid, model or size` });
}
