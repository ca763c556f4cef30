import { requiredText } from "../api/input.ts";
import type { Route } from "../api/route.ts";
import type { Datacenter } from "../datacenter.ts";

export function accessRoutes({ memberships }: Datacenter): readonly Route[] {
  return [
    {
      method: "GET",
      path: "access/permissions",
      handle: ({ input, access }) => access.effective(input.get("path")),
    },
    {
      method: "GET",
      path: "access/acl",
      handle: ({ access }) =>
        memberships.acl.filter(
          ({ path }) => access.allows("/access", "Sys.Audit") || access.allows(String(path), "VM.Allocate"),
        ),
    },
    {
      method: "PUT",
      path: "access/acl",
      // The lab knows no roles, so none is a subset of the token's privileges.
      handle: ({ input, access }) => {
        const [path, roleid] = [requiredText(input, "path"), requiredText(input, "roles")];
        access.assertAllows(path, "Permissions.Modify");
        const type = ["group", "token"].find((one) => input.has(`${one}s`)) ?? "user";
        const propagate = Number(input.get("propagate") ?? 1);
        memberships.acl.push({ path, type, ugid: requiredText(input, `${type}s`), roleid, propagate });
      },
    },
  ];
}
