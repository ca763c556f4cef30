import { offerBackupMove } from "../../cluster/backup/location/move-backups.ts";
import { formatRecoveryList } from "../../cluster/backup/take/recovery-list.ts";
import { ingressAddress } from "../../manifests/platform/pool.ts";
import { apiAddress } from "../../spec/control-planes.ts";
import { formatElapsed } from "../../support/format.ts";
import { createResult } from "../create-result.ts";
import { formatWarnings, type ResultOf } from "../output.ts";
import type { CreatedCastle } from "../../cluster/up/change-with-up.ts";
import { runUp } from "../../features/up/run-up.ts";
import type { Castle } from "../../spec/castle.ts";
import type { UpFlags } from "./up.ts";
import { createClusterCommand } from "../cluster-command.ts";

export const createCastle = createClusterCommand(async (context, flags: UpFlags) => {
  if (flags.dryRun) return (await import("./plan.run.ts")).describePlan(context, flags);
  if (!flags.yes) await offerBackupMove(context);
  const { recovery, ...created } = await runUp(context, flags);
  return formatUpResult(context.castle, created, recovery);
});

export function formatUpResult(
  castle: Castle,
  { result, warnings, absent }: CreatedCastle,
  recovery: readonly string[] = [],
): ResultOf<"CastleRaised"> {
  const { name, network, nodes, sites = [] } = castle;
  const { platform, ...milliseconds } = result;
  const ingress = platform === undefined ? undefined : ingressAddress(castle);
  const ready = nodes.length - absent.length;
  const urls = platform?.urls ?? [];
  return createResult({
    kind: "CastleRaised",
    data: {
      castle: name,
      vip: apiAddress({ network, nodes }),
      nodes: nodes.map((node) => node.name),
      ...(platform && {
        platform: {
          revision: platform.revision,
          ...(ingress === undefined ? {} : { ingress }),
          sites: sites.map((site, index) => ({ name: site.name, host: site.host, url: urls[index] })),
        },
      }),
      warnings,
      ...(recovery.length > 0 && { recovery }),
      milliseconds: { ...milliseconds, ...(platform === undefined ? {} : { pages: platform.pages }) },
    },
    text: [
      `Cluster ${name} is up: ${ready} ${ready === 1 ? "node" : "nodes"} Ready behind ${apiAddress({ network, nodes })} after ${formatElapsed(result.ready)} (API after ${formatElapsed(result.api)}).`,
      ...absent.map((node) => `${node} did not respond and was left as it is. Run castle up when it is on.`),
      ...(platform === undefined
        ? []
        : [
            `Flux runs ${platform.revision}${urls.length === 0 ? "." : `; sites ready after ${formatElapsed(platform.pages)}:`}`,
          ]),
      ...urls.map(
        (url, index) => `  ${url}${ingress === undefined ? "" : ` (${sites[index]?.host} at ${ingress})`}`,
      ),
      ...formatRecoveryList(recovery),
      "Next: castle status, castle kubectl -- get nodes",
      ...formatWarnings(warnings),
    ].join("\n"),
  });
}
