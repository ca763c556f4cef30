import { availableParallelism } from "node:os";
import pMap from "p-map";
import { groupByText, listNodeDifferences } from "../../cluster/node/node-differences.ts";
import { getNodeConfig } from "../../cluster/node/identity.ts";
import { dropAdoption, withNewMachines } from "../../spec/adoption.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import { isMapping } from "../../spec/config-tree.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { formatPath } from "../../spec/problem.ts";
import { known } from "../../spec/known.ts";
import { splitPatch } from "../../spec/patch-translation.ts";
import { warnings } from "../../spec/warnings.ts";
import { Secret } from "../../support/secret.ts";
import { normalizeConfig } from "../../clients/talos/adopted-config.ts";
import { renderConfigs } from "../../clients/talos/config.ts";
import { type ConfigEdit, listEdits, locateEdit, toPatches } from "../../clients/talos/config-edits.ts";
import { splitDocuments } from "../../clients/talos/config-text.ts";
import { PROXMOX_ENVIRONMENT } from "../../clients/talos/node-environment.ts";
import { buildPatches } from "../../clients/talos/patches.ts";
import type { Talosctl } from "../../clients/talos/talosctl.ts";
import { findConfigProblems } from "../../clients/talos/validate.ts";
import type { AdoptionDraft } from "./draft.ts";
import { listImageNotes } from "./draft-image.ts";
import { type LiveCluster, readSetting } from "./draft-spec.ts";
import type { LiveNode } from "./read-nodes.ts";

export interface AdoptionReview {
  /** What prevents the adoption. */
  readonly obstacles: readonly string[];
  /** What castle.yaml does not describe, or describes only for the present machines. */
  readonly notes: readonly string[];
  /** castle's defaults that the nodes do not get. */
  readonly suggestions: readonly string[];
}

/** Pairs of node name and text. */
type Findings = readonly (readonly [string, string])[];

/** They describe a machine or a lab, or castle.yaml has a key for them. */
const NOT_SUGGESTED =
  /^:(machine\.(install|network|certSANs|registries|time)|cluster\.(discovery|network|proxy|allowScheduling|apiServer\.certSANs))|evictionHard|imageGC|failCgroup|load-balancers/;

export async function reviewAdoption(
  tool: Talosctl,
  cluster: LiveCluster,
  draft: AdoptionDraft,
): Promise<AdoptionReview> {
  const { castle } = draft;
  const ofMachines = cluster.survey?.review(castle);
  const pairs = castle.nodes.map(
    (node) => [node, known(cluster.nodes.find(({ name }) => name === node.name))] as const,
  );
  const replaced = withNewMachines(
    castle,
    castle.nodes.filter(({ metal }) => !metal).map(({ name }) => name),
  );
  const problems = await findConfigProblems(tool, replaced, PROXMOX_ENVIRONMENT);
  const hasWarden = castle.network.vip === undefined || controlPlanes(castle).length < 2;
  return {
    obstacles: [...draft.obstacles, ...(ofMachines?.obstacles ?? [])],
    notes: [
      ...groupByText(
        pairs.flatMap(([node, live]) =>
          listNotes(castle, node, live, cluster).map((note) => [node.name, note] as const),
        ),
      ),
      ...(problems.length > 0
        ? []
        : groupByText(await compareSuccessors(tool, cluster, { ...draft, castle: replaced }))),
      ...(ofMachines?.notes ?? []),
      ...problems.map(
        ({ node, origin, keys, by, reason }) =>
          `${node}: before castle replace, correct ${formatPath(keys) || "a patch"} in ${origin?.file ?? "castle.yaml"}, which ${by} rejects on a new machine: ${reason}`,
      ),
      ...(cluster.upgraders ?? []).map(
        ({ object, message, fix }) => `${object}: ${message}. Before castle upgrade, ${fix}`,
      ),
      ...warnings(castle).map(({ message, hint }) => (hint === undefined ? message : `${message} (${hint})`)),
    ],
    suggestions: [
      ...groupByText([
        ...(ofMachines?.suggestions ?? []),
        ...pairs.flatMap(([node, live]) => listDefaults(castle, node, live)),
      ]),
      ...(hasWarden
        ? []
        : ["network.vipWarden moves the VIP away from a failed control plane within seconds"]),
    ],
  };
}

function listNotes(
  castle: Castle,
  node: CastleNode,
  live: LiveNode,
  { survey }: LiveCluster,
): readonly string[] {
  const machine = survey?.machines.get(node.name);
  return [
    survey !== undefined &&
      machine === undefined &&
      "no running VM has its MAC address, so it is described as a physical machine. If it is a VM, the token cannot see it",
    node.metal !== undefined &&
      node.metal.disk === undefined &&
      "reports no serial number or WWID for its system disk, so castle.yaml selects none; set metal.disk in its override before you install Talos on it again",
    live.usesDhcp &&
      "has its address from DHCP; keep a reservation in the router, because castle finds the node by it",
    live.talos !== castle.talos.version &&
      `runs Talos ${live.talos}; castle upgrade brings it to ${castle.talos.version}`,
    ...listImageNotes(castle, node, live),
  ].filter((note) => note !== false);
}

/** The settings that a machine of castle's would get, and that the node lacks. */
function listDefaults(castle: Castle, node: CastleNode, live: LiveNode): Findings {
  const [own] = buildPatches(castle, dropAdoption(castle, node), PROXMOX_ENVIRONMENT);
  const isMissing = ({ path }: ConfigEdit) => {
    const parent = readSetting(live, path.slice(0, -1).join("."));
    return !isMapping(parent) || !(String(path.at(-1)) in parent);
  };
  const edits = listEdits("{}", JSON.stringify(own)).filter(
    (edit) => !NOT_SUGGESTED.test(locateEdit(edit)) && isMissing(edit),
  );
  // In the documents that this node has.
  const kinds = new Set(splitDocuments(live.config.reveal()).map(({ kind }) => kind));
  return toPatches(edits)
    .flatMap((patch) => splitPatch(patch, kinds))
    .flatMap(({ apiVersion: _version, kind, ...fields }) =>
      listEdits("{}", JSON.stringify(fields)).map(({ path, value }) => {
        const text = JSON.stringify(value).replace(node.address, "ADDRESS").replace(`"${node.host}"`, "HOST");
        return [node.name, `${[kind ?? [], path].flat().map(String).join(".")}: ${text}`] as const;
      }),
    );
}

/** @param draft with the nodes on new machines */
async function compareSuccessors(
  tool: Talosctl,
  cluster: LiveCluster,
  { castle, bundle }: AdoptionDraft,
): Promise<Findings> {
  const configs = await renderConfigs(tool, castle, PROXMOX_ENVIRONMENT, { bundle });
  const findings = await pMap(
    castle.nodes,
    async (node) => {
      const state = known(cluster.nodes.find(({ name }) => name === node.name));
      const active = new Secret(await normalizeConfig(tool, state.config.reveal()));
      return listNodeDifferences(
        { node, state: { ...state, config: active }, object: state.object },
        { castle, node, config: getNodeConfig({ configs }, node), keepsMachine: false },
      ).map((phrase) => [node.name, `a new machine ${phrase}`] as const);
    },
    { concurrency: availableParallelism() },
  );
  return findings.flat();
}
