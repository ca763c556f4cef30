import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { recordHandover } from "../../cluster/infrastructure/adopted-machines.ts";
import { lanTalosconfig } from "../../cluster/infrastructure/client-config.ts";
import { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { askProviders } from "../../cluster/infrastructure/providers.ts";
import { ensureIdentity, getNodeConfig } from "../../cluster/node/identity.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import { listStorageNodes } from "../../spec/workload-nodes.ts";
import { Secret } from "../../support/secret.ts";
import { activeConfig } from "../../clients/talos/active-config.ts";
import { formatYaml, splitDocuments } from "../../clients/talos/config-text.ts";
import { saveMarks } from "./saved-marks.ts";

/**
 * Everything that is needed to run the cluster without castle, by file name. The machine configurations are those that the
 * nodes run; that of a node that does not respond is rendered from castle.yaml.
 * @throws CastleError lifecycle/not-raised
 */
export async function collectHandover(run: CastleRun): Promise<ReadonlyMap<string, Secret>> {
  const { castle, store, report, signal } = run;
  const [bundle, kubeconfig] = await Promise.all([store.get("talos-secrets"), store.get("kubeconfig")]);
  if (bundle === undefined) {
    throw new CastleError("lifecycle/not-raised", {
      message: `${store.description} has no secrets of cluster ${castle.name}, so there is nothing to hand over`,
      hint: "restore that file from your repository or backup",
    });
  }
  const identity = await ensureIdentity(run);
  const clients = new NodeClients(run, identity.credentials);
  const readConfig = async (node: CastleNode) => {
    const active = await activeConfig(await clients.trusted(node), { signal }).catch(ignoreFailure);
    if (active === undefined)
      report({
        type: "warning",
        message: `${node.name} does not respond, so its configuration is the one in castle.yaml`,
      });
    const documents = splitDocuments(active ?? getNodeConfig(identity, node).reveal());
    const text = documents.map((document) => formatYaml(document, { compat: "yaml-1.1" })).join("---\n");
    return [`nodes/${node.name}.yaml`, new Secret(text)] as const;
  };
  const configs = await Promise.all(castle.nodes.map(readConfig)).finally(() => clients.close());
  const keys = await Promise.all(KEYS.map(async (name) => [name, await store.get(name)] as const));
  const files = [
    ["secrets.yaml", bundle],
    ["talosconfig", lanTalosconfig(castle, identity.configs.talosconfig)],
    ["kubeconfig", kubeconfig],
    ...configs,
    ...keys,
  ] as const;
  return new Map(files.flatMap(([name, content]) => (content === undefined ? [] : [[name, content]])));
}

/** Without them, data that castle has encrypted could not be read. */
const KEYS = ["disk-key", "volumes-key", "sops-age-key"] as const;

/** Removes castle's marks from the machines. Afterward no command of castle changes or deletes them. @returns their names */
export async function releaseCluster(run: CastleRun): Promise<readonly string[]> {
  await saveMarks(run);
  await recordHandover(run, true);
  const { names } = await runStep(run.report, { id: "machines", title: "Tags removed" }, async () => {
    const names = await askProviders(run, ({ manager }, own) => manager?.release(own, run.home));
    return { names, detail: names.join(", ") || "none" };
  });
  return names;
}

/** What castle has installed, and what needs care without it. */
export function listRemains(castle: Castle): readonly string[] {
  const { name, gitops, backup, network } = castle;
  return [
    gitops !== undefined &&
      `Flux keeps following ${gitops.path} in the GitOps repository, which is now yours to edit`,
    backup.schedule !== undefined &&
      "the backup schedule keeps running; castle is needed to read its backups",
    listStorageNodes(castle).length > 0 &&
      `keep the VM ${name}.storage: Proxmox deletes the data disks with it`,
    network.vipWarden !== undefined &&
      "the static pod vip-warden stays in the configuration of the control planes",
  ].filter((note) => note !== false);
}
