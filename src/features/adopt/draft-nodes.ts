import { isDeepStrictEqual } from "node:util";
import { groupBy } from "es-toolkit";
import type { MachineSurvey } from "../../clients/machines/adoption.ts";
import type { VmShape } from "../../spec/adopted-vm.ts";
import type { MachinePatch } from "../../spec/castle.ts";
import { getAt, setAt } from "../../spec/config-tree.ts";
import { locatePool } from "../../spec/edit/pool-section.ts";
import { dropDomain } from "../../spec/identity.ts";
import { splitDocuments } from "../../clients/talos/config-text.ts";
import type { LiveNode } from "./read-nodes.ts";

/** A node with the keys of castle.yaml that describe its machine; those below `proxmox` are written as paths. */
interface Member {
  readonly node: LiveNode;
  readonly host: string | undefined;
  readonly settings: Readonly<Record<string, unknown>>;
}

/** Every node has them, so a pool can have the most common value and an override the exception. */
const SIZES = new Set(["cores", "memory", "disk"]);
const OF_ONE_NODE = new Set(["vmid", "mac", "nics", "metal.disk"]);

export function findMostCommon<T>(values: readonly T[]): T | undefined {
  const count = (value: T) => values.filter((other) => isDeepStrictEqual(other, value)).length;
  // Sorting would put undefined last, however common it is.
  const most = Math.max(...values.map(count));
  return values.find((value) => count(value) === most);
}

/**
 * The section `nodes`, with a pool for each set of workers that are alike.
 * @param common the values that castle.yaml has for all nodes
 */
export function draftNodes(
  nodes: readonly LiveNode[],
  machines: MachineSurvey["machines"],
  common: {
    readonly datastore: string | undefined;
    readonly extensions: readonly string[];
    readonly hosts: readonly string[];
  },
): MachinePatch {
  const members = nodes.map((node): Member => {
    const machine = machines.get(node.name);
    const architecture = node.architecture === "amd64" ? undefined : node.architecture;
    const settings = {
      ...(machine?.settings ?? {
        mac: node.mac,
        metal: { architecture, overlay: node.overlay },
        "metal.disk": node.diskIdentity,
      }),
      ...(machine !== undefined &&
        machine.datastore !== common.datastore && { datastore: machine.datastore }),
      ...(node.secureBoot && { secureBoot: true }),
      ...(node.secureBoot && machine !== undefined && { machine: machine.settings["machine"] ?? "i440fx" }),
      extensions: node.extensions.filter((extension) => !common.extensions.includes(extension)),
    };
    return {
      node,
      host: machine?.host,
      settings: Object.fromEntries(Object.entries(settings).filter(isSet)),
    };
  });
  const pools = [
    ["controlPlanes", members.filter(({ node }) => node.role === "controlplane")] as const,
    ...groupWorkers(members.filter(({ node }) => node.role === "worker")),
  ].map(([name, own]) => ({
    name,
    ...draftPool(own, name === "controlPlanes" && own.length < 3 ? common.hosts : []),
  }));
  const sections = pools.reduce(
    (tree, { name, pool }) => setAt(tree, locatePool(name).slice(1).join("."), pool),
    {},
  );
  // A lab has two workers by default.
  const workers = pools.some(({ name }) => name === "workers") ? {} : { workers: { count: 0 } };
  return {
    ...sections,
    ...workers,
    overrides: Object.fromEntries(pools.flatMap(({ overrides }) => overrides)),
  };
}

export interface DraftedShapes {
  readonly shared: Readonly<Record<string, unknown>> | undefined;
  readonly own: ReadonlyMap<string, Readonly<Record<string, unknown>> | undefined>;
}

/** The keys `vm` of the section `adopted`: what all machines have, and the rest by node name. */
export function draftShapes(machines: MachineSurvey["machines"] = new Map()): DraftedShapes {
  const all = [...machines.values()];
  const shapes = [...machines].map(([name, machine]) => {
    const { card, vm } = machine;
    const port = (["bridge", "vlan", "mtu"] as const)
      .filter(
        (key) =>
          machine[key] !== findMostCommon(all.map((other) => other[key])) && !vm[card]?.includes(`${key}=`),
      )
      .map((key) => `${key === "vlan" ? "tag" : key}=${machine[key] ?? 0}`);
    return { name, vm: port.length === 0 ? vm : { ...vm, [card]: [vm[card] ?? [], port].flat().join() } };
  });
  const select = (vm: VmShape, isShared: boolean) => {
    const entries = Object.entries(vm)
      .filter(
        ([key, value]) =>
          isShared === (shapes.length > 1 && shapes.every((other) => other.vm[key] === value)),
      )
      .map(([key, value]) => {
        if (key === "disks" || key === "cards") return [key, value.split(",")] as const;
        return [key, /^(0|[1-9]\d{0,9})$/.test(value) ? Number(value) : value] as const;
      });
    return entries.length === 0 ? undefined : Object.fromEntries<unknown>(entries);
  };
  return {
    shared: select(shapes[0]?.vm ?? {}, true),
    own: new Map(shapes.map(({ name, vm }) => [name, select(vm, false)])),
  };
}

/** Groups workers with equal settings into pools. `workers` gets the largest group, and each VM that is in no group. */
function groupWorkers(workers: readonly Member[]): readonly (readonly [string, readonly Member[]])[] {
  const sets = groupBy(workers, ({ host, settings }) => {
    if (host === undefined) return "metal";
    const shape = Object.entries(settings).filter(([key]) => !OF_ONE_NODE.has(key));
    return JSON.stringify(shape.sort(([one], [other]) => one.localeCompare(other)));
  });
  const metal = sets["metal"] ?? [];
  const virtual = Object.values(sets)
    .filter((set) => set !== metal)
    .sort((one, other) => other.length - one.length);
  const named = virtual.slice(1).filter((set) => set.length > 1);
  const rest = workers.filter((member) => ![metal, ...named].some((set) => set.includes(member)));
  const pools = new Map([
    ["workers", rest],
    ["metal", metal],
  ]);
  for (const set of named) {
    const [stem = "", ...others] = set.map(({ node }) => /([a-z]+)[-\d]*$/.exec(node.name)?.[1]);
    const fits =
      others.every((other) => other === stem) && !/^(cp|control.*|workers?|all|adopted|)$/.test(stem);
    pools.set(fits && !pools.has(stem) ? stem : `pool-${pools.size}`, set);
  }
  return [...pools].filter(([, set]) => set.length > 0);
}

/** @param spare the hosts for further nodes, where the pool has none yet */
function draftPool(members: readonly Member[], spare: readonly string[]) {
  const keys = new Set(members.flatMap(({ settings }) => Object.keys(settings)));
  const shared = new Map(
    [...keys].flatMap((key) => {
      const values = members.map(({ settings }) => settings[key]);
      if (OF_ONE_NODE.has(key) || values.includes(undefined)) return [];
      const isUniform = values.every((value) => isDeepStrictEqual(value, values[0]));
      return isUniform || SIZES.has(key) ? [[key, findMostCommon(values)] as const] : [];
    }),
  );
  const used = members.map(({ host }) => host);
  const hosts = [...used, ...spare.filter((host) => !used.includes(host))];
  const isPlaced = !hosts.includes(undefined);
  const pool = {
    names: members.map(({ node }) => readHostname(node)),
    addresses: members.map(({ node }) => node.address),
    ...(isPlaced && (new Set(hosts).size === 1 ? { host: hosts[0] } : { hosts })),
    ...nest(shared),
  };
  const overrides = members.map(({ node, host, settings }) => {
    const own = Object.entries(settings).filter(([key, value]) => !isDeepStrictEqual(shared.get(key), value));
    return [node.name, { ...nest(own), ...(!isPlaced && { host }) }] as const;
  });
  return { pool, overrides };
}

function readHostname({ name, config }: LiveNode): string {
  const hostname = splitDocuments(config.reveal())
    .map((document) => getAt(document, "machine.network.hostname") ?? getAt(document, "hostname"))
    .find((value) => typeof value === "string" && dropDomain(value) === name);
  return typeof hostname === "string" ? hostname.toLowerCase() : name;
}

function isSet([, value]: readonly [string, unknown]): boolean {
  return value !== undefined && !isDeepStrictEqual(value, []);
}

function nest(entries: Iterable<readonly [string, unknown]>): MachinePatch {
  return [...entries].reduce((tree: MachinePatch, [key, value]) => setAt(tree, key, value), {});
}
