import type { Role } from "../castle.ts";
import { DEFAULT_SIZE, type HypervisorKind, MIN_DISK_GIB, MIN_MEMORY_MIB } from "../defaults.ts";
import type { Draft } from "../draft.ts";
import { formatPath, type Path } from "../fault.ts";
import { nearest } from "../nearest.ts";
import { hypervisorKind, outline } from "../outline.ts";
import { formatSize, parseSize } from "../size.ts";

/** etcd's own advice: more members make every write slower and no castle safer. */
const MAX_CONTROL_PLANES = 7;
const MAX_MEMORY_MIB = 16 * 1024 * 1024;
const MAX_DISK_MIB = 64 * 1024 * 1024;

/** How many nodes there are, given in one way, and how large they are. */
export function checkNodes(draft: Draft): void {
  for (const role of ["controlplane", "worker"] as const) {
    const section = ["nodes", role === "controlplane" ? "controlPlanes" : "workers"];
    checkOneWay(draft, section);
    checkSizes(draft, section, role);
  }
  checkQuorum(draft, ["nodes", "controlPlanes"]);
}

function checkOneWay(draft: Draft, section: Path): void {
  const addresses = [...section, "addresses"];
  const others = ["count", "from"].filter((key) => draft.has([...section, key]));
  if (!draft.has(addresses) || others.length === 0) return;
  const message = `${formatPath(addresses)} stands beside ${others.join(" and ")}, expected one of the two ways`;
  draft.fault(addresses, { message, hint: "keep addresses, or count and from", part: "key" });
}

function checkQuorum(draft: Draft, section: Path): void {
  const listed = draft.has([...section, "addresses"]);
  const path = [...section, listed ? "addresses" : "count"];
  const count = listed ? draft.texts(path)?.length : draft.number(path);
  if (count === undefined || !draft.isIntact(path)) return;
  const hint = "take an odd number: 1, 3 or 5";
  const name = formatPath(path);
  if (count % 2 === 0) {
    const why = `${count} of them survive no more losses than ${count - 1}`;
    const description = listed ? `holds ${count} control planes` : `is ${count}`;
    draft.fault(path, { message: `${name} ${description}, expected an odd number: ${why}`, hint });
  } else if (count > MAX_CONTROL_PLANES) {
    const message = `${name} makes ${count} control planes, expected at most ${MAX_CONTROL_PLANES}`;
    draft.fault(path, { message, hint: "etcd gets slower with every member; add workers instead" });
  }
}

function checkSizes(draft: Draft, section: Path, role: Role): void {
  // Of two kinds that are possible the one that allows more: the fault is in the hypervisor then.
  const kind: HypervisorKind = hypervisorKind(draft) ?? "lab";
  const defaults = DEFAULT_SIZE[kind][role];
  const what = role === "controlplane" ? "a control plane" : "a worker";
  checkLimits(draft, [...section, "memory"], {
    least: MIN_MEMORY_MIB[kind][role],
    most: MAX_MEMORY_MIB,
    what,
    usual: defaults.memory,
  });
  const disk = [...section, "disk"];
  checkLimits(draft, disk, {
    least: MIN_DISK_GIB[kind] * 1024,
    most: MAX_DISK_MIB,
    what,
    usual: defaults.disk,
  });
  const text = draft.text(disk);
  const mebibytes = text === undefined ? undefined : parseSize(text);
  if (mebibytes !== undefined && mebibytes % 1024 !== 0) {
    const hint = `the next one is ${formatSize(Math.ceil(mebibytes / 1024) * 1024)}`;
    draft.fault(disk, { message: `${formatPath(disk)} is ${text}, expected whole GiB`, hint });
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
  draft.fault(path, { message, hint: `usual: ${usual}` });
}

/** Patches belong to nodes that exist. */
export function checkPatches(draft: Draft): void {
  const section: Path = ["nodes", "patches"];
  const { groups } = outline(draft);
  const names = groups.every((group) => group.names)
    ? groups.flatMap((group) => group.names ?? [])
    : undefined;
  for (const name of draft.keys(section)) {
    const path = [...section, name];
    if (names !== undefined && draft.isIntact(path) && !names.includes(name)) {
      const meant = nearest(name, names);
      const hint = meant === undefined ? `nodes: ${names.join(", ")}` : `did you mean ${meant}?`;
      draft.fault(path, { message: `${name} in nodes.patches is no node of this castle`, hint, part: "key" });
    }
  }
}
