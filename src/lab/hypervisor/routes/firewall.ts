import { sha1 } from "../../../support/sha1.ts";
import { ApiError } from "../api/api-error.ts";
import { type Call, onMachine, type Route } from "../api/route.ts";
import type { Datacenter } from "../datacenter.ts";
import type { Row } from "../inventory/memberships.ts";
import { addRow, parseVmId, readRow } from "./parameters.ts";

const RULE = "type action enable source dest proto sport dport macro iface log icmp-type comment";
const OPTIONS = "enable dhcp ndp radv macfilter ipfilter policy_in policy_out log_level_in log_level_out";

/** A machine's firewall, which filters nothing in the lab. */
export function firewallRoutes({ fleet, memberships }: Datacenter): readonly Route[] {
  const find = ({ path }: Call) =>
    memberships.getFirewall(fleet.get(path("host"), parseVmId(path("vmid"))).vmid);
  const findEntries = (call: Call) => {
    const entries = find(call).entries.get(call.path("name"));
    if (entries === undefined) throw new ApiError(500, `no such IPSet '${call.path("name")}'`);
    return entries;
  };
  return [
    route("GET", "options", (call) => addDigest([find(call).options])[0]),
    route("PUT", "options", (call) => void Object.assign(find(call).options, readRow(call.input, OPTIONS))),
    route("GET", "rules", (call) =>
      addDigest(find(call).rules.map((rule, pos) => ({ ipversion: 4, ...rule, pos }))),
    ),
    route(
      "POST",
      "rules",
      (call) =>
        void find(call).rules.unshift({
          ...readRow(call.input, RULE),
          enable: Number(call.input.get("enable") ?? 0),
        }),
    ),
    route("GET", "aliases", (call) =>
      addDigest(find(call).aliases.map((alias) => ({ ipversion: 4, ...alias }))),
    ),
    route("POST", "aliases", (call) =>
      addRow(find(call).aliases, "name", readRow(call.input, "name cidr comment")),
    ),
    route("GET", "ipset", (call) => addDigest(find(call).ipset)),
    route("POST", "ipset", (call) => {
      addRow(find(call).ipset, "name", readRow(call.input, "name comment"));
      find(call).entries.set(call.input.get("name") ?? "", []);
    }),
    route("GET", "ipset/:name", (call) => addDigest(findEntries(call))),
    route("POST", "ipset/:name", (call) =>
      addRow(findEntries(call), "cidr", readRow(call.input, "cidr nomatch comment")),
    ),
  ];
}

function route(method: Route["method"], below: string, handle: Route["handle"]): Route {
  const permission = onMachine(method === "GET" ? "VM.Audit" : "VM.Config.Network");
  return { method, path: `nodes/:host/qemu/:vmid/firewall/${below}`, permission, handle };
}

function addDigest(rows: readonly Row[]): readonly Row[] {
  return rows.map((row) => ({ ...row, digest: sha1(JSON.stringify(rows)) }));
}
