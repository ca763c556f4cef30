import { z } from "zod";
import { isFailure } from "../../../../support/errors/failure.ts";
import { isMapping, omitFields } from "../../../../spec/config-tree.ts";
import type { CastleNode } from "../../../../spec/castle.ts";
import { findCard, parseParts } from "../option-parts.ts";
import type { Guest, MachineOptions, ProxmoxQuery } from "../proxmox-client.ts";
import { isRefusal } from "../proxmox-failure.ts";
import { type Kind, Membership, Unread, isOfCard } from "../../../../formats/secrets/machine-records.ts";

export type Fields = Membership["fields"];
export type Api = Pick<ProxmoxQuery, "client" | "signal">;

const TITLES: Readonly<Record<Kind, string>> = {
  pool: "the resource pool NAME",
  permission: "the permission NAME",
  alias: "the firewall alias NAME",
  ipset: "the IP set NAME",
  "ipset-entry": "the IP set entry NAME",
  rule: "the firewall rule NAME",
  firewall: "the firewall option NAME",
  backup: "the backup job NAME",
  exclusion: "the exclusion from the backup job NAME",
  replication: "the replication job to NAME",
  ha: "high availability",
  "ha-rule": "the HA rule NAME",
};

export function formatMembership(membership: Membership): string {
  const title = isOfCard(membership) ? "the firewall of the card NAME" : TITLES[membership.kind];
  return title.replace("NAME", () => membership.name);
}

/**
 * The cards to which the firewall applies: `net0`, and those of `nics` by their addresses. An adopted node has the flag
 * in its options instead.
 */
export function listFilteredCards(node: CastleNode, options: MachineOptions): readonly Membership[] {
  return (node.adopted ? [] : ["net0", ...node.nics.map(({ mac }) => mac)])
    .filter((name) => parseParts(options[findCard(options, name) ?? name] ?? "").get("firewall") === "1")
    .map((name) => ({ kind: "firewall", name, fields: { firewall: "1" } }));
}

/** Proxmox generates IDs that it refuses for a new backup job: 5ba43da8-… returns as backup-5ba43da8-…. */
export function toJobId(id: string): string {
  return /^[a-z][-\w]+$/i.test(id) ? id : `backup-${id.replaceAll(/[^-\w]/g, "-")}`;
}

function identify(one: Membership): string {
  return formatMembership(one.kind === "backup" ? { ...one, name: toJobId(one.name) } : one);
}

export function listMissing(
  wanted: readonly Membership[],
  present: readonly Membership[],
): readonly Membership[] {
  const unmatched = present.map(identify);
  return wanted.filter((membership) => {
    // A rule may occur twice.
    const index = unmatched.indexOf(identify(membership));
    if (index !== -1) unmatched.splice(index, 1);
    return index === -1;
  });
}

const Row = z.record(z.string(), z.unknown());
/** The API adds them to its answers, and does not take them. */
const DERIVED = ["digest", "errors", "ipversion", "pos", "order", "next-run"];

export async function readRows({ client, signal }: Api, path: string): Promise<readonly Fields[]> {
  const rows = [await client.get(path, z.union([z.array(Row), Row]), signal)].flat();
  return rows.map((row) =>
    omitFields(
      Object.fromEntries(
        Object.entries(row).flatMap(([key, value]) => (value === null ? [] : [[key, formatField(value)]])),
      ),
      ...DERIVED,
    ),
  );
}

function formatField(value: unknown): string {
  if (Array.isArray(value)) return value.join("\n");
  if (isMapping(value))
    return Object.entries(value)
      .map(([part, one]) => `${part}=${formatField(one)}`)
      .join();
  return String(typeof value === "boolean" ? Number(value) : value);
}

export function splitList(list = ""): readonly string[] {
  return list.match(/[^,;\s]+/g) ?? [];
}

export interface Memberships {
  readonly memberships: readonly Membership[];
  readonly unread: readonly z.infer<typeof Unread>[];
}

export async function readMemberships(api: Api, guest: Guest): Promise<Memberships> {
  const answers = await Promise.all(
    SOURCES.map(({ read, ...source }) =>
      read(api, guest).then(
        (memberships): Memberships => ({ memberships, unread: [] }),
        (error: unknown): Memberships => {
          if (!isRefusal(error)) throw error;
          const [, path, privilege] = /\((\/\S*), ([\w.]+)\)/.exec(error.message) ?? [];
          const reason = path === undefined ? error.message : `the API token lacks ${privilege} on ${path}`;
          return { memberships: [], unread: [{ ...source, reason }] };
        },
      ),
    ),
  );
  const pool = guest.pool === undefined ? [] : [{ kind: "pool", name: guest.pool, fields: {} } as const];
  return {
    memberships: [...pool, ...answers.flatMap(({ memberships }) => memberships)],
    unread: answers.flatMap(({ unread }) => unread),
  };
}

type Found = Promise<readonly Membership[]>;

const SOURCES = [
  { title: "permissions", kinds: ["permission"], read: readPermissions },
  { title: "firewall", kinds: ["alias", "ipset", "ipset-entry", "rule", "firewall"], read: readFirewall },
  { title: "backup jobs", kinds: ["backup", "exclusion"], read: readBackups },
  { title: "replication jobs", kinds: ["replication"], read: readReplications },
  { title: "high availability", kinds: ["ha", "ha-rule"], read: readHighAvailability },
] as const;

function nameBy(kind: Kind, ...keys: readonly string[]) {
  return (fields: Fields): Membership => ({ kind, name: keys.map((key) => fields[key]).join(" "), fields });
}

async function readPermissions(api: Api, { vmid }: Guest): Found {
  return (await readRows(api, "access/acl"))
    .filter(({ path }) => path === `/vms/${vmid}`)
    .map((fields) => ({ kind: "permission", name: `${fields["roleid"]} of ${fields["ugid"]}`, fields }));
}

async function readFirewall(api: Api, { host, vmid }: Guest): Found {
  const read = (below: string) => readRows(api, `nodes/${host}/qemu/${vmid}/firewall/${below}`);
  const [aliases, sets, rules, [options = {}]] = await Promise.all([
    read("aliases"),
    read("ipset"),
    read("rules"),
    read("options"),
  ]);
  const entries = await Promise.all(
    sets.map(async ({ name = "" }) => (await read(`ipset/${name}`)).map((entry) => ({ ...entry, name }))),
  );
  return [
    ...aliases.map(nameBy("alias", "name")),
    ...sets.map(nameBy("ipset", "name")),
    ...entries.flat().map(nameBy("ipset-entry", "name", "cidr")),
    // Proxmox puts a new rule first.
    ...rules.toReversed().map(nameRule),
    ...Object.entries(options).map(
      ([name, value]): Membership => ({ kind: "firewall", name, fields: { [name]: value } }),
    ),
  ];
}

export function nameRule(fields: Fields): Membership {
  const { type, action, ...rest } = omitFields(fields, "comment");
  const matches = Object.entries(rest)
    .map((field) => field.join("="))
    .filter((text) => text !== "enable=1");
  return { kind: "rule", name: [type, action, ...matches.sort()].join(" "), fields };
}

async function readBackups(api: Api, { vmid }: Guest): Found {
  const jobs = await readRows(api, "cluster/backup");
  const select = (key: string) => jobs.filter((job) => splitList(job[key]).includes(String(vmid)));
  return [...select("vmid").map(nameBy("backup", "id")), ...select("exclude").map(nameBy("exclusion", "id"))];
}

async function readReplications(api: Api, { vmid }: Guest): Found {
  return (await readRows(api, "cluster/replication"))
    .filter((job) => job["guest"] === String(vmid) && !("remove_job" in job))
    .map(nameBy("replication", "target"));
}

async function readHighAvailability(api: Api, { vmid, haState }: Guest): Found {
  const sid = `vm:${vmid}`;
  const resources = await readRows(api, "cluster/ha/resources").catch((error: unknown) => {
    // The list of guests shows it to every token.
    if (isRefusal(error) && haState === undefined) return [];
    throw error;
  });
  const fields = resources.find((resource) => resource["sid"] === sid);
  if (fields === undefined) return [];
  const rules = await readRows(api, "cluster/ha/rules").catch((error: unknown) => {
    // Proxmox VE 8 has groups instead.
    if (isFailure(error) && error.details["status"] === 501) return [];
    throw error;
  });
  return [
    // A machine that castle has shut down is "stopped".
    {
      kind: "ha",
      name: "",
      fields: { ...fields, state: fields["state"] === "ignored" ? "ignored" : "started" },
    },
    ...rules.filter((rule) => splitList(rule["resources"]).includes(sid)).map(nameBy("ha-rule", "rule")),
  ];
}
