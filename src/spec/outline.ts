import { type AddressRange, type Cidr, parseAddress, parseCidr, parseRange } from "./address.ts";
import type { Role } from "./castle.ts";
import { LAB_CIDR, LAB_COUNT, LAB_OFFSETS, labPool, labWorkers } from "./defaults.ts";
import type { Draft } from "./draft.ts";
import type { Path } from "./problem.ts";
import type { Hypervisor } from "./hypervisor.ts";
import { derivePoolOffset, dropDomain, nodeName } from "./identity.ts";

export const POOLS: Path = ["nodes", "pools"];

/** A cluster's addresses, as far as they are known. Invalid or missing ones are undefined. */
export interface Outline {
  readonly kind: "none" | "lab" | "proxmox" | undefined;
  readonly cidr: Cidr | undefined;
  readonly gateway: number | undefined;
  readonly vip: number | undefined;
  readonly pool: AddressRange | undefined;
  readonly controlPlanes: Group;
  readonly workers: Group;
  /** Control planes, workers, then the named pools by name. */
  readonly groups: readonly Group[];
}

export interface Group {
  readonly role: Role;
  /** controlPlanes, workers, or a key of nodes.pools. */
  readonly name: string;
  /** Whether it is in nodes.pools. */
  readonly isNamed: boolean;
  readonly section: Path;
  /** Of its nodes, without spare ones. */
  readonly names: readonly string[] | undefined;
  readonly addresses: readonly number[] | undefined;
  /** Where the address of one node is written: its own place in a list, or the start of the count. */
  readonly placeOf: (index: number) => Path;
}

/** Recompute this after every problem, because the faulty value becomes unknown. */
export function outline(draft: Draft): Outline {
  const kind = hypervisorKind(draft);
  const lab = kind === "lab";
  const cidr = parseCidr(draft.text(["network", "cidr"], lab ? LAB_CIDR : undefined));
  const labNetwork = lab ? cidr : undefined;
  const inLab = (offset: number) => labNetwork && labNetwork.base + offset;
  const controlPlanes = group(draft, ["nodes", "controlPlanes"], {
    count: lab ? LAB_COUNT.controlplane : undefined,
    from: inLab(LAB_OFFSETS.controlPlanes),
  });
  const planes = controlPlanes.addresses;
  const needsNoWorkers = isOutsideLab(draft) || draft.is([...controlPlanes.section, "workloads"], true);
  const workers = group(draft, ["nodes", "workers"], {
    count: needsNoWorkers && !draft.has(["nodes", "workers"]) ? 0 : lab ? LAB_COUNT.worker : undefined,
    from: labNetwork && planes && labWorkers(labNetwork, planes),
  });
  const pools = draft
    .keys(POOLS)
    .toSorted()
    .map((name) =>
      group(draft, [...POOLS, name], { count: lab ? 1 : undefined, from: inLab(derivePoolOffset(name)) }),
    );
  return {
    kind,
    cidr,
    gateway: address(draft, ["network", "gateway"], inLab(LAB_OFFSETS.gateway)),
    vip: address(draft, ["network", "vip"], inLab(LAB_OFFSETS.vip)),
    pool: pool(draft, labNetwork),
    controlPlanes,
    workers,
    groups: [controlPlanes, workers, ...pools],
  };
}

/** A lab with a platform gets a default pool. */
function pool(draft: Draft, labNetwork: Cidr | undefined): AddressRange | undefined {
  const path = ["loadBalancer", "pool"];
  const text = draft.text(path);
  if (text !== undefined) return parseRange(text);
  if (draft.text(["loadBalancer", "provider"]) === "external") return undefined;
  const wanted = draft.has(["gitops"]) || draft.has(["loadBalancer"]);
  return labNetwork && wanted && draft.isAbsent(path) ? labPool(labNetwork) : undefined;
}

/** Undefined when it is unknown: then nothing is missing and nothing has a default. */
export function hypervisorKind(draft: Draft): Hypervisor["kind"] | undefined {
  const word = draft.text(["hypervisor"]);
  if (word === "lab" || word === "none") return word;
  const lab = draft.has(["hypervisor", "lab"]);
  const proxmox = draft.has(["hypervisor", "proxmox"]);
  if (lab === proxmox) return undefined;
  return lab ? "lab" : "proxmox";
}

/** Whether the machines are known to be on the user's own network, where addresses have no defaults. */
export function isOutsideLab(draft: Draft): boolean {
  return (hypervisorKind(draft) ?? "lab") !== "lab";
}

interface GroupDefaults {
  readonly count: number | undefined;
  readonly from: number | undefined;
}

function group(draft: Draft, section: Path, defaults: GroupDefaults): Group {
  const name = String(section.at(-1));
  const isNamed = section.length > POOLS.length;
  const role = section[1] === "controlPlanes" ? "controlplane" : "worker";
  const written = [...section, "names"];
  const hasNames = !draft.isAbsent(written);
  const given = draft.texts(written)?.map(dropDomain);
  const { addresses, placeOf } = readAddresses(
    draft,
    section,
    hasNames ? { ...defaults, count: given?.length } : defaults,
  );
  const castle = draft.text(["castle"]);
  const derived =
    castle === undefined
      ? undefined
      : addresses?.map((_, index) =>
          isNamed ? `${castle}-${name}-${index + 1}` : nodeName(castle, role, index),
        );
  const names = hasNames ? addresses && given?.slice(0, addresses.length) : derived;
  return { role, name, isNamed, section, names, addresses, placeOf };
}

function readAddresses(
  draft: Draft,
  section: Path,
  defaults: GroupDefaults,
): Pick<Group, "addresses" | "placeOf"> {
  const list = [...section, "addresses"];
  if (draft.has(list)) {
    const addresses = draft.texts(list)?.flatMap((text) => parseAddress(text) ?? []);
    return { addresses, placeOf: (index) => [...list, index] };
  }
  const count = draft.isIntact(list) ? draft.number([...section, "count"], defaults.count) : undefined;
  const from = address(draft, [...section, "from"], defaults.from);
  return { addresses: countUp(count, from), placeOf: () => [...section, "from"] };
}

function countUp(count: number | undefined, from: number | undefined): readonly number[] | undefined {
  if (count === 0) return [];
  if (count === undefined || from === undefined) return undefined;
  return Array.from({ length: count }, (_, index) => from + index);
}

function address(draft: Draft, path: Path, fallback: number | undefined): number | undefined {
  const text = draft.text(path);
  if (text !== undefined) return parseAddress(text);
  return draft.isAbsent(path) ? fallback : undefined;
}
