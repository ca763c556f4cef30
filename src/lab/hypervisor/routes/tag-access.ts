import { type Access, forbidden } from "../api/access.ts";
import type { ApiError } from "../api/api-error.ts";
import type { Input } from "../api/input.ts";
import { splitTags } from "../config/options.ts";
import type { Datacenter } from "../datacenter.ts";

/** The part of `cluster/options` that is about tags. */
export function listTagRules(datacenter: Datacenter, access: Access): object {
  const { registeredTags = [], userTags } = datacenter.settings;
  const rules = {
    ...(registeredTags.length > 0 && { "registered-tags": registeredTags }),
    ...(userTags && {
      "user-tag-access": { "user-allow": userTags.allow, "user-allow-list": userTags.list },
    }),
  };
  return { "allowed-tags": listAllowed(datacenter, access), ...(access.allows("/", "Sys.Audit") && rules) };
}

function listAllowed({ fleet, settings }: Datacenter, access: Access): readonly string[] {
  const { registeredTags = [], userTags: { allow, list } = { allow: "free", list: [] } } = settings;
  const used = fleet
    .all()
    .filter(({ vmid }) => access.allows(`/vms/${vmid}`, "VM.Audit"))
    .flatMap(({ options }) => splitTags(options["tags"]));
  if (access.allows("/", "Sys.Modify")) return splitTags([...used, ...list, ...registeredTags].join());
  const allowed = allow === "none" ? [] : [...list, ...(allow === "list" ? [] : used)];
  return splitTags(allowed.join()).filter((tag) => !registeredTags.includes(tag));
}

/**
 * The refusal of a request that adds or removes a tag without the privilege for it.
 * @param before the machine's options; undefined while it is being created
 */
export function findTagRefusal(
  datacenter: Datacenter,
  access: Access,
  input: Input,
  before?: Readonly<Record<string, string>>,
): ApiError | undefined {
  const { registeredTags = [], userTags } = datacenter.settings;
  const stated = /\btags\b/.test(input.get("delete") ?? "") ? "" : input.get("tags");
  if (stated === undefined || access.allows("/", "Sys.Modify")) return undefined;
  // Since qemu-server 9.2.0, the creation passes an empty Perl hash as the old tags, which then counts as a removed tag.
  const old = before === undefined ? ["HASH(0x55e0321692b8)"] : splitTags(before["tags"]);
  const [next, allowed] = [splitTags(stated), listAllowed(datacenter, access)];
  const tag = [...old, ...next]
    .filter((one) => old.includes(one) !== next.includes(one))
    .find((one) => registeredTags.includes(one) || (userTags !== undefined && !allowed.includes(one)));
  return tag === undefined ? undefined : forbidden(`/, Sys.Modify for modifying tag '${tag}'`);
}
