import { readFile } from "node:fs/promises";
import { availableParallelism } from "node:os";
import pMap from "p-map";
import { CastleError } from "../../support/errors/castle-error.ts";
import { getNodeConfig } from "../../cluster/node/identity.ts";
import type { Castle } from "../../spec/castle.ts";
import { isDeletion } from "../../spec/config-tree.ts";
import { formatProblems } from "../../spec/problem-text.ts";
import { known } from "../../spec/known.ts";
import { parseSpec } from "../../spec/parse.ts";
import type { ReferencedFile, UnreadableFile } from "../../spec/references.ts";
import { provideValues } from "../../spec/values.ts";
import { minorOf } from "../../spec/versions.ts";
import { Secret } from "../../support/secret.ts";
import { keepInstaller, normalizeConfig, retagComponents } from "../../clients/talos/adopted-config.ts";
import { locateRole } from "../../clients/talos/apply-patches.ts";
import { keepComponentVersions } from "../../clients/talos/component-images.ts";
import { generateRoles, renderConfigs } from "../../clients/talos/config.ts";
import { listEdits, locateEdit, locateSection } from "../../clients/talos/config-edits.ts";
import { PROXMOX_ENVIRONMENT } from "../../clients/talos/node-environment.ts";
import { extractSecrets } from "../../clients/talos/secrets.ts";
import { type Talosctl, withScratchFolder } from "../../clients/talos/talosctl.ts";
import { draftPatches, type PatchDraft } from "./draft-patches.ts";
import { draftSections, formatSpec, type LiveCluster } from "./draft-spec.ts";

/** The oldest contract that talosctl still generates as that version did. */
const OLDEST_CONTRACT_MINOR = 2;

/** Copies of these in a patch would not follow a rotation, so the contract has to generate them in the node's form. */
const OF_SECRETS =
  /^(:cluster\.(ca|aggregatorCA|serviceAccount)|Kube(APIServerCA|AggregatorCA|ServiceAccount)Config:)$/;

export interface AdoptionDraft {
  readonly castle: Castle;
  readonly text: string;
  readonly patches: PatchDraft;
  readonly bundle: Secret;
  /** The settings that the files do not reproduce, by node. */
  readonly obstacles: readonly string[];
}

/**
 * Parses a draft of castle.yaml.
 * @throws CastleError lifecycle/not-adoptable
 */
export function parseDraft(text: string, patches?: PatchDraft): Castle {
  const files = [...(patches?.files ?? [])].map(
    ([name, content]) =>
      [name, { bytes: Buffer.from(content), text: new Secret(content), encrypted: false }] as const,
  );
  const parsed = parseSpec(
    text,
    "castle.yaml",
    new Map<string, ReferencedFile | UnreadableFile>([
      ...files,
      ...provideValues(patches?.values ?? new Map()),
    ]),
  );
  if ("castle" in parsed) return parsed.castle;
  throw new CastleError("lifecycle/not-adoptable", {
    message: `castle.yaml cannot describe this cluster:\n${formatProblems(parsed.problems, text)}`,
    hint: "nothing was changed; docs/concepts/adopted-nodes.md lists the limits",
    details: { faults: parsed.problems },
  });
}

/**
 * Writes castle.yaml and its patches in memory, and checks with talosctl that they give every node the configuration that
 * it runs.
 * @param outline the cluster without patches
 */
export async function draftAdoption(
  tool: Talosctl,
  cluster: LiveCluster,
  outline: Castle,
): Promise<AdoptionDraft> {
  // Normalized first, because talosctl would quote a configuration that it cannot read.
  const bundle = await extractSecrets(
    tool,
    new Secret(await normalizeConfig(tool, cluster.nodes[0].config.reveal())),
  );
  const nodes = await compareWithContracts(tool, cluster, { outline, bundle });
  const contracts = new Map(nodes.map(({ name, contract }) => [name, contract]));
  const attempt = async (forced: ReadonlySet<string>) => {
    const edited = nodes.map((node) => ({ ...node, edits: listEdits(node.base, node.retagged, forced) }));
    const patches = draftPatches(`${outline.name}.patches`, edited);
    const text = formatSpec(draftSections(outline.name, cluster, contracts), patches.references);
    const castle = parseDraft(text, patches);
    const configs = await renderConfigs(tool, castle, PROXMOX_ENVIRONMENT, { bundle });
    const left = nodes.map(({ name, active }) => {
      const wanted = keepComponentVersions(
        keepInstaller(getNodeConfig({ configs }, { name }), active),
        active,
      );
      return { name, edits: listEdits(wanted.reveal(), active) };
    });
    return { draft: { castle, text, patches, bundle }, left: left.filter(({ edits }) => edits.length > 0) };
  };
  const first = await attempt(new Set());
  const sections = new Set(first.left.flatMap(({ edits }) => edits.map(locateSection)));
  const { draft, left } = sections.size === 0 ? first : await attempt(sections);
  const obstacles = left.map(
    ({ name, edits }) =>
      `no patch reproduces these settings of ${name}: ${[...new Set(edits.map(locateEdit))].join(", ")}`,
  );
  return { ...draft, obstacles };
}

/** Finds for each node the contract whose defaults are closest to its configuration. */
function compareWithContracts(
  tool: Talosctl,
  cluster: LiveCluster,
  { outline, bundle }: { outline: Castle; bundle: Secret },
) {
  const newest = minorOf(outline.talos.version);
  const contracts = Array.from(
    { length: newest - OLDEST_CONTRACT_MINOR + 1 },
    (_, age) => `v1.${newest - age}`,
  );
  return withScratchFolder(tool, async (folder) => {
    await generateRoles(tool, outline, { bundle, contracts }, folder);
    return pMap(
      outline.nodes,
      async (node) => {
        const live = known(cluster.nodes.find(({ name }) => name === node.name));
        const active = await normalizeConfig(tool, live.config.reveal());
        const retagged = retagComponents(active, outline.kubernetes.version).reveal();
        const candidates = await Promise.all(
          contracts.map(async (contract) => {
            const generated = await readFile(locateRole(folder, node.role, contract), "utf8");
            const base = keepInstaller(new Secret(generated), active).reveal();
            // A missing default counts more against a contract than an added setting does.
            const cost = listEdits(base, retagged).reduce(
              (sum, edit) =>
                sum + (OF_SECRETS.test(locateEdit(edit)) ? 100 : 1) * (isDeletion(edit.value) ? 1.5 : 1),
              0,
            );
            return { contract, base, cost };
          }),
        );
        const [closest] = candidates.sort((one, other) => one.cost - other.cost);
        return { ...node, ...known(closest), active, retagged };
      },
      { concurrency: availableParallelism() },
    );
  });
}
