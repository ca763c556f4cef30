import { memoize } from "../../../support/memoize.ts";
import type { HypervisorSettings } from "../settings.ts";

export type Row = Record<string, string | number>;

interface Firewall {
  readonly options: Row;
  readonly rules: Row[];
  readonly aliases: Row[];
  readonly ipset: Row[];
  /** By the name of their IP set. */
  readonly entries: Map<string, Row[]>;
}

/** What Proxmox keeps about machines outside of their options. The lab keeps it only in memory, and runs no backup or rule. */
export class Memberships {
  readonly #firewalls = new Map<number, Firewall>();
  readonly managed: Set<number>;
  /** The settings of the machines in `managed`. */
  readonly resources = new Map<number, Row>();
  rules: Row[] = [];
  backups: Row[];
  replications: Row[] = [];
  acl: Row[] = [];

  constructor({ jobs, poolBackups = {}, extras }: HypervisorSettings) {
    this.managed = jobs?.highAvailability ?? new Set();
    this.backups = Object.entries(poolBackups).map(([id, pool]) => ({
      id,
      pool,
      storage: "local",
      schedule: "03:00",
    }));
    for (const [vmid, { firewallRules = [] }] of extras ?? [])
      this.getFirewall(vmid).rules.push(...firewallRules.map((rule) => ({ enable: 1, ...rule })));
  }

  getFirewall(vmid: number): Firewall {
    const empty = { options: {}, rules: [], aliases: [], ipset: [], entries: new Map() };
    return memoize(this.#firewalls, vmid, () => empty);
  }

  /** Without `purges`, a deleted machine stays in its backup jobs. */
  remove(vmid: number, purges: boolean): void {
    this.#firewalls.delete(vmid);
    this.acl = this.acl.filter(({ path }) => path !== `/vms/${vmid}`);
    if (!purges) return;
    this.managed.delete(vmid);
    this.resources.delete(vmid);
    this.replications = this.replications.filter(({ guest }) => guest !== vmid);
    this.rules = this.rules.filter((rule) => removeMember(rule, "resources", `vm:${vmid}`));
    this.backups = this.backups.filter((job) => removeMember(job, "vmid", String(vmid)));
    for (const job of this.backups) if (!removeMember(job, "exclude", String(vmid))) delete job["exclude"];
  }
}

/** @returns false if the list has become empty */
function removeMember(row: Row, key: string, member: string): boolean {
  if (key in row)
    row[key] = String(row[key])
      .split(",")
      .filter((one) => one !== member)
      .join();
  return row[key] !== "";
}
