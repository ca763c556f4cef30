import type { CastleNode } from "../../../../spec/castle.ts";
import type { Membership } from "../../../../formats/secrets/machine-records.ts";
import { type Memberships, nameRule } from "./memberships.ts";

type Place = Pick<CastleNode, "host" | "address">;

/** Replaces the old machine's address and host where they stand for the machine itself. */
export function adapt(
  membership: Membership,
  old: Place & Pick<Memberships, "memberships">,
  node: Place,
): Membership {
  const { kind, name, fields } = membership;
  if (kind === "replication" && name === node.host)
    return { kind, name: old.host, fields: { ...fields, target: old.host } };
  if (old.address === node.address) return membership;
  const isOld = (text = "") => text.replace(/\/32$/, "") === old.address;
  const aliases = new Set(
    old.memberships.filter((one) => one.kind === "alias" && isOld(one.fields["cidr"])).map((one) => one.name),
  );
  const move = (list: string) =>
    list.replaceAll(/[^,]+/g, (one) =>
      isOld(one) || aliases.has(one.replace(/^guest\//, "")) ? node.address : one,
    );
  const key = fields["type"] === "out" ? "source" : "dest";
  if (kind === "rule" && fields[key] !== undefined) return nameRule({ ...fields, [key]: move(fields[key]) });
  if (kind !== "ipset-entry" || !name.startsWith("ipfilter-")) return membership;
  const cidr = move(fields["cidr"] ?? "");
  return { kind, name: `${fields["name"]} ${cidr}`, fields: { ...fields, cidr } };
}
