import { mkdir, readdir, readFile } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { parse } from "yaml";
import {
  type CastleContext,
  type HostContext,
  labFoldersFor,
  resolvePaths,
} from "../../cluster/context/context.ts";
import { findTalosctl } from "../../cluster/tools/programs.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { runStep } from "../../support/journal/step.ts";
import { findLab } from "../../lab/daemon/launch.ts";
import { readSettings } from "../../lab/daemon/settings.ts";
import { findMachines, type ProxmoxConnection, readProxmoxToken } from "../../clients/machines/providers.ts";
import { getAt } from "../../spec/config-tree.ts";
import { withScratch } from "../../support/scratch-folder.ts";
import { Secret } from "../../support/secret.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import type { Credentials } from "../../clients/talos/talosconfig.ts";
import { draftSections, formatSpec, type LiveCluster, readClusterName } from "./draft-spec.ts";
import { type AdoptionDraft, draftAdoption, parseDraft } from "./draft.ts";
import { downloadSchematic } from "../../clients/talos/image-factory.ts";
import { readLiveNodes } from "./read-nodes.ts";
import { type AdoptionReview, reviewAdoption } from "./review.ts";
import { warnOfUntested } from "../../cluster/config/untested-warning.ts";
import { getVersions } from "../../spec/untested.ts";
import type { ClaimState } from "../../cluster/volumes/documents.ts";

export interface AdoptOptions {
  readonly name: string | undefined;
  readonly credentials: Credentials;
  /** Of Talos. */
  readonly endpoints: readonly string[];
  /** Undefined: all machines are physical. */
  readonly proxmox: Pick<ProxmoxConnection, "endpoint" | "trust"> | undefined;
}

export type AdoptionPlan = AdoptionDraft & AdoptionReview & { readonly claims: readonly ClaimState[] };

/**
 * Reads a running cluster and drafts its files. Changes nothing, neither there nor next to castle.yaml.
 * @throws CastleError lifecycle/not-adoptable, infra/…
 */
export async function planAdoption(context: HostContext, options: AdoptOptions): Promise<AdoptionPlan> {
  const { report, signal } = context;
  const cluster = await readCluster(context, options);
  const name = options.name ?? readClusterName(cluster.nodes[0]);
  const outline = parseDraft(formatSpec(draftSections(name, cluster, new Map())));
  warnOfUntested(context, getVersions(outline));
  const path = await findTalosctl(context, outline);
  const work = async (folder: string) => {
    const tool = { path, folder, signal };
    const draft = await draftAdoption(tool, cluster, outline);
    const plan = { ...draft, ...(await reviewAdoption(tool, cluster, draft)), claims: cluster.claims };
    return { plan, detail: `${draft.patches.files.size} files` };
  };
  const step = { id: "draft", title: "Machine configurations turned into patches" };
  return (await withScratch("adopt", (folder) => runStep(report, step, () => work(folder)))).plan;
}

async function readCluster(
  context: HostContext,
  { credentials, endpoints, proxmox }: AdoptOptions,
): Promise<LiveCluster & Pick<AdoptionPlan, "claims">> {
  const { report, signal } = context;
  const lab = proxmox && (await findLabAt(context, proxmox.endpoint));
  // Read first, so that a missing token is reported at once.
  const access = lab?.access ?? (proxmox && { ...proxmox, token: readProxmoxToken(context) });
  const reach = lab?.reach ?? ((host: string, port: number) => Promise.resolve({ host, port }));
  const step = { id: "nodes", title: "Nodes read" };
  const { nodes, upgraders, claims } = await runStep(report, step, async () => {
    const findSchematic = lab ? undefined : (id: string) => downloadSchematic(id, context);
    const live = await readLiveNodes({ credentials, endpoints, reach, findSchematic, signal });
    return { ...live, detail: live.nodes.map(({ name }) => name).join(", ") };
  });
  const [first, ...others] = nodes;
  const dotted = nodes.find(({ name }) => name.includes("."));
  if (first?.role !== "controlplane" || dotted !== undefined) {
    throw new CastleError("lifecycle/not-adoptable", {
      message: dotted
        ? `castle cannot describe a Node whose name has a domain, such as ${dotted.name}`
        : "Kubernetes lists no control plane",
      hint: "nothing was changed; docs/concepts/adopted-nodes.md lists the limits",
    });
  }
  if (access === undefined) return { nodes: [first, ...others], upgraders, claims, survey: undefined };
  const { survey } = await runStep(report, { id: "survey", title: "Machines found" }, async () => {
    const survey = await findMachines(access, nodes, signal);
    if (survey.machines.size > 0)
      return { survey, detail: `${survey.machines.size} of ${nodes.length} are VMs` };
    throw new CastleError("lifecycle/not-adoptable", {
      message: `No running VM on ${access.endpoint} has the MAC address of a node`,
      hint: "check --endpoint, and that the token has VM.Audit on the machines. For physical machines alone, omit --endpoint",
    });
  });
  const { endpoint, trust } = access;
  const ca = trust.kind === "certificate" ? trust.pem : undefined;
  const section = { endpoint, ca, insecure: trust.kind === "insecure" || undefined };
  return { nodes: [first, ...others], upgraders, claims, survey, lab: lab?.section, proxmox: section };
}

/** A lab on this machine whose API has this address. Its nodes are reached through forwarded ports. */
async function findLabAt(context: HostContext, endpoint: string) {
  if (!endpoint.startsWith("https://127.0.0.1:")) return undefined;
  for (const name of await readdir(resolvePaths(context).labs).catch(() => [])) {
    const folders = labFoldersFor(context, name);
    const lab = await findLab(folders);
    if (lab?.descriptor.api.endpoint !== endpoint) continue;
    const { api, hosts } = lab.descriptor;
    const internet = (await readSettings(folders))?.uplink?.internet;
    return {
      access: {
        endpoint,
        token: new Secret(api.token),
        trust: { kind: "certificate" as const, pem: api.certificate },
      },
      section: { lab: { name, hosts, internet: internet === true ? undefined : internet } },
      reach: async (address: string, port: number) =>
        address === "127.0.0.1"
          ? { host: address, port }
          : lab.control.call("forward", { name: `${address}:${port}`, targets: [{ address, port }] }),
    };
  }
  return undefined;
}

/**
 * Saves the secrets, then the patches, and castle.yaml last: whatever an interruption leaves, the next run writes the same.
 * @throws CastleError spec/exists, secrets/conflict
 */
export async function writeAdoption(context: HostContext, file: string, plan: AdoptionPlan): Promise<void> {
  const { castle, text, patches, bundle } = plan;
  const path = resolve(context.cwd, file);
  const folder = dirname(path);
  for (const [name, content] of patches.files) {
    if ((await readFile(join(folder, name), "utf8").catch(() => content)) === content) continue;
    throw new CastleError("spec/exists", {
      message: `${name} already exists with other content, and was not overwritten`,
      hint: "move it away, or adopt the cluster in another folder with -f FOLDER/castle.yaml",
    });
  }
  await mkdir(folder, { recursive: true });
  const values = [...patches.values].map(([name, value]) => [`value-${name}`, value] as const);
  const store = openSecretStore({ ...context, castle, path, text, folder });
  await store.put({ "talos-secrets": bundle, ...Object.fromEntries(values) });
  for (const [name, content] of [...patches.files, [basename(path), text] as const]) {
    await mkdir(dirname(join(folder, name)), { recursive: true });
    await writeFileAtomic(join(folder, name), content, 0o644);
  }
}

/** Whether this castle.yaml describes the cluster of these credentials. */
export async function isAdoptionOf(context: CastleContext, { authority }: Credentials): Promise<boolean> {
  const bundle = await openSecretStore(context).get("talos-secrets");
  const own = getAt(parse(bundle?.reveal() ?? ""), "certs.os.crt");
  return typeof own === "string" && authority.includes(Buffer.from(own, "base64").toString().trim());
}
