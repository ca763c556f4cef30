import type { Castle } from "../../../spec/castle.ts";
import { hasGuestAgent } from "../../../spec/driver.ts";
import type { Secret } from "../../../support/secret.ts";
import type { ProxmoxConnection } from "./connection.ts";
import type { Permissions } from "./proxmox-responses.ts";
import { specifyHolder, specifyStorageDisk } from "./storage/disk.ts";
import { type Card, listCards, listDisks } from "./virtual-machine.ts";

/** The privileges that a token needs on one path of the Proxmox permission tree. */
export interface Requirement {
  readonly path: string;
  readonly privileges: readonly string[];
  /** Any of these privileges is enough instead. */
  readonly alternative?: Requirement;
}

const MACHINES = [
  "VM.Allocate",
  "VM.Audit",
  "VM.Config.CDROM",
  "VM.Config.CPU",
  "VM.Config.Cloudinit",
  "VM.Config.Disk",
  "VM.Config.HWType",
  "VM.Config.Memory",
  "VM.Config.Network",
  "VM.Config.Options",
  "VM.PowerMgmt",
];
const DISKS = ["Datastore.AllocateSpace", "Datastore.Audit"];
/** Deleting a disk separately from its machine requires Allocate. */
const DATA_DISKS = [...DISKS, "Datastore.Allocate"];
/** Downloading an image takes AllocateTemplate, deleting it Allocate. */
const IMAGES = ["Datastore.Allocate", "Datastore.AllocateTemplate", "Datastore.Audit"];
const LOCK = ["Pool.Allocate", "Pool.Audit"];
/** Optional: `castle init` reads the hosts' memory, cores and name servers with it. */
const INVENTORY = ["Sys.Audit"];
/** Added to the role only for a spec that has devices. */
export const MAPPING_USE = "Mapping.Use";
export const BUSES = ["pci", "usb"] as const;

/** The role that castle's token has, on `/` or on each path that it needs. Every Proxmox VE that castle works with knows these privileges. */
export const ROLE_PRIVILEGES: readonly string[] = [
  ...new Set([...MACHINES, ...DISKS, ...IMAGES, ...LOCK, ...INVENTORY, "SDN.Use", "Sys.AccessNetwork"]),
].sort();
/** The privilege for reading from the guest agent, since and before Proxmox VE 9. Each version knows only its own. */
const GUEST_AGENT = { current: "VM.GuestAgent.Audit", before9: "VM.Monitor" } as const;

/** The privileges needed to create, read, change and delete the cluster's machines and images. */
export function requirements(castle: Castle, connection: ProxmoxConnection): readonly Requirement[] {
  const { pool } = connection;
  // A new machine gets its privileges from the pool that it is created in.
  const locate = ({ vmid }: { readonly vmid: number }) =>
    pool === undefined ? `/vms/${vmid}` : `/pool/${pool}`;
  const machines = castle.nodes.map(locate);
  const dataDisks = castle.nodes.flatMap((node) => specifyStorageDisk(node, connection) ?? []);
  if (dataDisks.length > 0) machines.push(locate(specifyHolder(castle)));
  return [
    ...machines.map((path) => ({ path, privileges: MACHINES })),
    ...(pool === undefined ? [] : [{ path: `/pool/${pool}`, privileges: LOCK }]),
    ...dataDisks.map(({ datastore }) => ({ path: `/storage/${datastore}`, privileges: DATA_DISKS })),
    ...castle.nodes
      .filter(hasGuestAgent)
      .map(locate)
      .map((path) => ({
        path,
        privileges: [GUEST_AGENT.current],
        alternative: { path, privileges: [GUEST_AGENT.before9] },
      })),
    { path: `/storage/${connection.imageDatastore}`, privileges: IMAGES },
    // Downloading by URL uses the host's own network, so Proxmox requires a privilege on the host.
    ...[...new Set(castle.nodes.map((node) => node.host))].map((host) => ({
      path: `/nodes/${host}`,
      privileges: ["Sys.AccessNetwork"],
      alternative: { path: "/", privileges: ["Sys.Audit", "Sys.Modify"] },
    })),
    ...castle.nodes.flatMap((node) => [
      ...listDisks(node, connection).map(({ datastore }) => ({
        path: `/storage/${datastore}`,
        privileges: DISKS,
      })),
      ...listCards(castle, node, connection).map((card) => ({
        path: bridgePath(card),
        privileges: ["SDN.Use"],
      })),
      ...BUSES.flatMap((bus) =>
        node[bus].map(({ mapping }) => ({ path: `/mapping/${bus}/${mapping}`, privileges: [MAPPING_USE] })),
      ),
    ]),
  ];
}

/** The path on which Proxmox checks the permission to use a card's bridge. */
export function bridgePath({ bridge, vlan }: Card): string {
  return `/sdn/zones/localnetwork/${bridge}${vlan === undefined ? "" : `/${vlan}`}`;
}

/** The requirements that the permissions do not meet, each with only the privileges that are missing. */
export function missingPrivileges(
  permissions: Permissions,
  required: readonly Requirement[],
): readonly Requirement[] {
  return required
    .filter(
      ({ alternative }) => alternative === undefined || findLacking(permissions, alternative).length > 0,
    )
    .map((requirement) => ({ path: requirement.path, privileges: findLacking(permissions, requirement) }))
    .filter(({ privileges }) => privileges.length > 0);
}

function findLacking(permissions: Permissions, { path, privileges }: Requirement): readonly string[] {
  const held = privilegesAt(permissions, path);
  return privileges.filter((privilege) => !held.has(privilege));
}

/** Whether the token has any of the privileges on this path. Proxmox omits from its lists what the token may not see. */
export function holdsAny(permissions: Permissions, path: string, privileges: readonly string[]): boolean {
  const held = privilegesAt(permissions, path);
  return privileges.some((privilege) => held.has(privilege));
}

/** Permissions of the nearest path above count, unless they are marked as not inherited. */
function privilegesAt(permissions: Permissions, path: string): ReadonlySet<string> {
  const at = nearestPath(permissions, path);
  const valid = Object.entries(permissions[at] ?? {}).filter(
    ([, inherited]) => at === path || inherited === 1,
  );
  return new Set(valid.map(([privilege]) => privilege));
}

/** The path whose permissions apply at `path`. A grant on a path replaces the inherited ones. */
function nearestPath(permissions: Permissions, path: string): string {
  let at = path;
  while (at !== "/" && permissions[at] === undefined) at = at.slice(0, at.lastIndexOf("/")) || "/";
  return at;
}

/** The paths on which to grant the role: `/`, and each subpath that has its own grant, which overrides inherited ones. */
function grantPaths(permissions: Permissions, missing: readonly Requirement[]): readonly string[] {
  const root = Object.keys(permissions["/"] ?? {});
  const isOwn = (path: string) => {
    const here = permissions[path] ?? {};
    return (
      Object.keys(here).length !== root.length || root.some((privilege) => here[privilege] === undefined)
    );
  };
  const hiding = missing.map(({ path }) => nearestPath(permissions, path)).filter((path) => isOwn(path));
  return [...new Set(["/", ...hiding.sort()])];
}

const OWN_USER = "castle@pve";
const ROLE = "Castle";

const ROLE_LINES = [
  `pveum role add ${ROLE} 2>/dev/null || true`,
  `pveum role modify ${ROLE} --privs "${ROLE_PRIVILEGES.join(" ")}" --append 1`,
  `pveum role modify ${ROLE} --privs ${GUEST_AGENT.current} --append 1 2>/dev/null || pveum role modify ${ROLE} --privs ${GUEST_AGENT.before9} --append 1`,
];

/** Idempotent commands that create a dedicated user with all required privileges, and its token. */
export const OWN_USER_LINES: readonly string[] = [
  `pveum user add ${OWN_USER} 2>/dev/null || true`,
  ...ROLE_LINES,
  `pveum acl modify / --users ${OWN_USER} --roles ${ROLE}`,
  `pveum user token add ${OWN_USER} castle --privsep 0 || pveum user token list ${OWN_USER}`,
];

/** The commands to run afterward on the machine that runs castle. */
export const OWN_TOKEN_LINES: readonly string[] = [
  "# then on the machine that runs castle, with the secret that the last line printed:",
  `export PROXMOX_VE_API_TOKEN='${OWN_USER}!castle=SECRET'`,
];

/**
 * Idempotent commands that root runs on a Proxmox host to grant the token all required privileges.
 * @param tokenId user@realm!name
 * @param pool the role is granted only on the paths that lack it, instead of `/`
 */
export function pveumLines(
  tokenId: string,
  permissions: Permissions,
  missing: readonly Requirement[],
  pool?: string,
): readonly string[] {
  const user = tokenId.replace(/!.*$/s, "");
  const mappingLines = missing.some(({ privileges }) => privileges.includes(MAPPING_USE))
    ? [`pveum role modify ${ROLE} --privs ${MAPPING_USE} --append 1`]
    : [];
  // A token never has more privileges than its user, so the user needs the role too. But a direct role overrides a
  // person's group permissions, so castle gets a dedicated user instead of changing a personal token. root@pam already
  // has all privileges.
  if (user !== "root@pam" && !user.endsWith("@pve")) {
    if (pool !== undefined)
      return ['# the commands under "Limit the token to a pool" in docs/reference/proxmox.md'];
    return [...OWN_USER_LINES.toSpliced(-1, 0, ...mappingLines), ...OWN_TOKEN_LINES];
  }
  const who = formatGrantee(tokenId);
  const paths =
    pool === undefined ? grantPaths(permissions, missing) : new Set(missing.map(({ path }) => path).sort());
  return [
    ...ROLE_LINES,
    ...mappingLines,
    ...[...paths].map((path) => `pveum acl modify ${path} ${who} --roles ${ROLE}`),
  ];
}

/** Commands that grant one privilege on exactly one path. It gets a role of its own, so the role Castle stays as it is. */
export function formatGrant(token: Secret, path: string, privilege: string): readonly string[] {
  const role = `${ROLE}${privilege.replaceAll(".", "")}`;
  // A grant below `/` replaces the inherited one.
  const roles = path === "/" ? role : `${ROLE},${role}`;
  return [
    `pveum role add ${role} --privs ${privilege} 2>/dev/null || true`,
    `pveum acl modify ${path} ${formatGrantee(readTokenId(token))} --roles ${roles} --propagate 0`,
  ];
}

/** user@realm!name */
export function readTokenId(token: Secret): string {
  return token.reveal().replace(/=.*$/s, "");
}

function formatGrantee(tokenId: string): string {
  const user = tokenId.replace(/!.*$/s, "");
  return `${user === "root@pam" ? "" : `--users ${user} `}--tokens '${tokenId}'`;
}

/** The one resource pool that a token may create machines in, if it may not create them anywhere else. */
export function findOnlyPool(permissions: Permissions): string | undefined {
  const allows = (path: string) => holdsAny(permissions, path, ["VM.Allocate"]);
  const pools = Object.keys(permissions).filter((path) => path.startsWith("/pool/") && allows(path));
  return pools.length === 1 && !allows("/vms") ? pools[0]?.slice("/pool/".length) : undefined;
}
