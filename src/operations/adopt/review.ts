import { dropAdoption, withNewMachines } from "../../spec/adoption.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import { isMapping } from "../../spec/config-tree.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { formatPath } from "../../spec/fault.ts";
import { known } from "../../spec/known.ts";
import { splitPatch } from "../../spec/patch-translation.ts";
import { warnings } from "../../spec/warnings.ts";
import { type ConfigEdit, listEdits, locateEdit, toPatches } from "../../talos/config-edits.ts";
import { splitDocuments } from "../../talos/config-text.ts";
import { RACK_ENVIRONMENT } from "../../talos/node-environment.ts";
import { buildPatches } from "../../talos/patches.ts";
import type { Talosctl } from "../../talos/talosctl.ts";
import { findConfigFaults } from "../../talos/validate.ts";
import { type LiveCluster, readSetting } from "./draft-spec.ts";
import type { AdoptionDraft } from "./draft.ts";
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

/** Links that castle does not build on a new machine. */
const OTHER_LINKS =
  /"(bond|bridge|vlans|wireguard)":|"(Bond|Bridge|VLAN|Ethernet)Config"|"(network|destination)":"(?!0\.0\.0\.0\/0)[\d:]/;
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
  const faults = await findConfigFaults(tool, replaced, RACK_ENVIRONMENT);
  const hasWarden = castle.network.vip === undefined || controlPlanes(castle).length < 2;
  return {
    obstacles: [...draft.obstacles, ...(ofMachines?.obstacles ?? [])],
    notes: [
      ...merge(
        pairs.flatMap(([node, live]) =>
          listNotes(castle, node, live, cluster).map((note) => [node.name, note] as const),
        ),
      ),
      ...(ofMachines?.notes ?? []),
      ...faults.map(
        ({ node, origin, keys, by, reason }) =>
          `${node}: before castle replace, correct ${formatPath(keys) || "a patch"} in ${origin?.file ?? "castle.yaml"}, which ${by} rejects on a new machine: ${reason}`,
      ),
      ...(cluster.upgraders ?? []).map(
        ({ object, message, fix }) => `${object}: ${message}. Before castle upgrade, ${fix}`,
      ),
      ...warnings(castle).map(({ message, hint }) => (hint === undefined ? message : `${message} (${hint})`)),
    ],
    suggestions: [
      ...merge([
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
  const { bridge } = castle.hypervisor;
  const own = JSON.stringify(node.adopted?.patches.map(({ content }) => content));
  const hasOtherPort =
    machine !== undefined && (machine.bridge !== bridge || machine.vlan !== castle.network.vlan);
  return [
    survey !== undefined &&
      machine === undefined &&
      "no running VM has its MAC address, so it is described as a physical machine. If it is a VM, the token cannot see it",
    live.usesDhcp &&
      "has its address from DHCP; keep a reservation in the router, because castle finds the node by it",
    live.talos !== castle.talos.version &&
      `runs Talos ${live.talos}; castle upgrade brings it to ${castle.talos.version}`,
    node.adopted?.schematic !== undefined &&
      "its schematic has more than the sorted extensions, such as kernel arguments. Upgrades keep it; a new machine gets only extensions and talos.kernelArgs",
    node.adopted?.installer !== undefined &&
      "has its own installer, which upgrades keep; a new machine gets the Image Factory's",
    machine !== undefined &&
      machine.omitted.length > 0 &&
      `a new machine would lack ${machine.omitted.join(", ")}`,
    hasOtherPort && `a new machine would be on the cluster's bridge and VLAN, not on ${machine.bridge}`,
    OTHER_LINKS.test(own) &&
      "a new machine would lack the bonds, bridges, VLANs or routes in its adopted patch",
    /"(image|extraKernelArgs)":/.test(own) &&
      "a new machine would lack the images and kernel arguments in its adopted patch",
  ].filter((note) => note !== false);
}

/** The settings that a machine of castle's would get, and that the node lacks. */
function listDefaults(castle: Castle, node: CastleNode, live: LiveNode): Findings {
  const [own] = buildPatches(castle, dropAdoption(castle, node), RACK_ENVIRONMENT);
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

/** One line for each text, with the nodes that it applies to. */
function merge(findings: Findings): readonly string[] {
  const nodes = new Map<string, string[]>();
  for (const [node, text] of findings) nodes.set(text, [...(nodes.get(text) ?? []), node]);
  return [...nodes].map(([text, names]) => `${names.join(", ")}: ${text}`);
}
