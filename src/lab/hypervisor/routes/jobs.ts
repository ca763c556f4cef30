import { sha1 } from "../../../support/sha1.ts";
import type { Access } from "../api/access.ts";
import { ApiError } from "../api/api-error.ts";
import { requiredText } from "../api/input.ts";
import type { Privilege } from "../api/privilege.ts";
import type { Route } from "../api/route.ts";
import type { Datacenter } from "../datacenter.ts";
import type { Row } from "../inventory/memberships.ts";
import { addRow, readRow } from "./parameters.ts";

const BACKUP =
  "id all comment compress enabled exclude mode node notes-template pool prune-backups schedule storage vmid";
const RULE = "rule type resources nodes strict affinity comment disable";

const onRoot = (privilege: Privilege) => (access: Access) => access.assertAllows("/", privilege);

export function jobRoutes({ memberships: kept, fleet }: Datacenter): readonly Route[] {
  return [
    {
      method: "GET",
      path: "cluster/replication",
      handle: ({ access }) =>
        kept.replications.filter(({ guest }) => access.allows(`/vms/${guest}`, "VM.Audit")),
    },
    {
      method: "POST",
      path: "cluster/replication",
      handle: ({ input, access }) => {
        const [guest = 0, jobnum = 0] = requiredText(input, "id").split("-").map(Number);
        access.assertAllows(`/vms/${guest}`, "VM.Replicate");
        const source = fleet.all().find(({ vmid }) => vmid === guest)?.host;
        if (source === undefined) throw new ApiError(500, `Guest '${guest}' does not exist.`);
        if (source === requiredText(input, "target"))
          throw new ApiError(500, "Source and target must not be identical");
        addRow(kept.replications, "id", {
          ...readRow(input, "id type target schedule rate comment disable"),
          guest,
          jobnum,
          source,
        });
      },
    },
    {
      method: "GET",
      path: "cluster/backup",
      permission: onRoot("Sys.Audit"),
      handle: () => kept.backups.map((job) => ({ type: "vzdump", enabled: 1, "next-run": 0, ...job })),
    },
    {
      method: "POST",
      path: "cluster/backup",
      permission: onRoot("Sys.Modify"),
      handle: ({ input, access }) => {
        access.assertAllows(`/storage/${input.get("storage") ?? "local"}`, "Datastore.Allocate");
        addRow(kept.backups, "id", readRow(input, BACKUP));
      },
    },
    {
      method: "PUT",
      path: "cluster/backup/:id",
      permission: onRoot("Sys.Modify"),
      handle: ({ path, input, access }) => {
        const job = kept.backups.find(({ id }) => id === path("id"));
        if (job === undefined) throw new ApiError(500, "no such vzdump job");
        access.assertAllows(`/storage/${job["storage"] ?? "local"}`, "Datastore.Allocate");
        Object.assign(job, readRow(input, BACKUP));
      },
    },
  ];
}

export function highAvailabilityRoutes({
  memberships: kept,
  highAvailability,
  fleet,
}: Datacenter): readonly Route[] {
  const assertValid = (rule: Row) => {
    const resources = String(rule["resources"]).split(",");
    const unmanaged = resources.filter((sid) => !kept.managed.has(Number(sid.slice(3))));
    if (unmanaged.length > 0)
      throw new ApiError(500, `cannot use unmanaged resource(s) ${unmanaged.join(", ")}.`);
    if (rule["type"] === "resource-affinity" && resources.length < 2)
      throw new ApiError(500, `Rule '${rule["rule"]}' is invalid.`);
    return rule;
  };
  return [
    {
      method: "GET",
      path: "cluster/ha/resources",
      permission: onRoot("Sys.Audit"),
      handle: () =>
        [...kept.managed].map((vmid) => ({
          ...kept.resources.get(vmid),
          sid: `vm:${vmid}`,
          type: "vm",
          state: highAvailability.state(vmid) === "started" ? "started" : "stopped",
          digest: sha1([...kept.managed].join()),
        })),
    },
    {
      method: "POST",
      path: "cluster/ha/resources",
      permission: onRoot("Sys.Console"),
      handle: ({ input }) => {
        const vmid = Number(requiredText(input, "sid").replace("vm:", ""));
        if (!fleet.has(vmid)) throw new ApiError(500, `resource 'vm:${vmid}' does not exist in cluster`);
        if (kept.managed.has(vmid)) throw new ApiError(500, `resource ID 'vm:${vmid}' already defined`);
        kept.resources.set(vmid, readRow(input, "sid type state comment failback max_relocate max_restart"));
        kept.managed.add(vmid);
        highAvailability.request(vmid, input.get("state") === "stopped" ? "hastop" : "hastart", 0);
      },
    },
    {
      method: "GET",
      path: "cluster/ha/rules",
      permission: onRoot("Sys.Audit"),
      handle: () =>
        kept.rules.map((rule, order) => ({ ...rule, order, digest: sha1(JSON.stringify(kept.rules)) })),
    },
    {
      method: "POST",
      path: "cluster/ha/rules",
      permission: onRoot("Sys.Console"),
      handle: ({ input }) => addRow(kept.rules, "rule", assertValid(readRow(input, RULE))),
    },
    {
      method: "PUT",
      path: "cluster/ha/rules/:rule",
      permission: onRoot("Sys.Console"),
      handle: ({ path, input }) => {
        const found = kept.rules.find(({ rule }) => rule === path("rule"));
        if (found === undefined) throw new ApiError(500, `HA rule '${path("rule")}' does not exist`);
        Object.assign(
          found,
          assertValid({ ...found, ...readRow(input, RULE), type: requiredText(input, "type") }),
        );
      },
    },
  ];
}
