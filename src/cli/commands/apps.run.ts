import type { App } from "../../cluster/platform/apps/app.ts";
import { readApps } from "../../features/apps/apps.ts";
import { createResult } from "../create-result.ts";
import { createClusterCommand } from "../cluster-command.ts";
import { formatTable } from "../table.ts";

export const showApps = createClusterCommand(async (context) => {
  const { name } = context.castle;
  const apps = await readApps(context);
  return createResult({
    kind: "CastleApps",
    data: { castle: name, apps },
    text:
      apps.length === 0
        ? `Flux is not running anything in ${name}. Add gitops to castle.yaml, then run castle up`
        : formatApps(apps),
    exit: apps.some(isBroken) ? 3 : 0,
  });
});

function isBroken({ state }: App): boolean {
  return state === "failed" || state === "not ready";
}

function formatApps(apps: readonly App[]): string {
  const rows = apps.flatMap(
    ({ name, namespace, platform, version = "-", state, addresses: [first = "-", ...others] }) => [
      [platform ? `${name} (platform)` : name, namespace, version, state, first],
      ...others.map((address) => ["", "", "", "", address]),
    ],
  );
  const notes = apps.flatMap(({ name, message }) =>
    message === undefined || message.startsWith("Progressing") ? [] : `${name}: ${message}`,
  );
  if (apps.some(isBroken)) notes.push("castle doctor shows causes and fixes");
  if (apps.every(({ platform }) => platform)) notes.push("Add your own: castle app add NAME --image REF");
  return `${formatTable([["NAME", "NAMESPACE", "VERSION", "STATE", "ADDRESS"], ...rows])}\n\n${notes.join("\n")}`.trimEnd();
}
