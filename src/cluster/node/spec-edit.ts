import { readFile, stat } from "node:fs/promises";
import { CastleError } from "../../support/errors/castle-error.ts";
import { keepReplaced } from "../../spec/adoption.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { recordInheritance } from "../../spec/edit/inheritance.ts";
import { type Counts, type Layout, scaleLayout, shiftLayout } from "../../spec/edit/layout.ts";
import { listPoolSections } from "../../spec/edit/pool-section.ts";
import { type EditedSpec, parseOrThrow, smallestEdit } from "../../spec/edit/spec-edit.ts";
import { dropDomain } from "../../spec/identity.ts";
import { decodeEditableText } from "../../support/decode-text.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { listQuarantinedAddresses } from "../infrastructure/ledger/address-guard.ts";
import { changeLedger, previousTexts, readLedger, recordEdit } from "../infrastructure/ledger/ledger.ts";
import { findOccupants } from "../infrastructure/occupied-addresses.ts";

/** The castle.yaml to edit. */
export interface SpecSource {
  readonly path: string;
  readonly text: string;
  /** Its name in messages. */
  readonly file: string;
}

export interface ScaleRequest extends Pick<Layout, "names"> {
  readonly counts: Counts;
}

/**
 * The edit for a new number of nodes. New nodes get addresses that are not in quarantine and at which no other host
 * responds.
 * @throws CastleError spec/invalid, command/usage, lifecycle/no-room
 */
export async function planScaleEdit(
  run: CastleRun,
  source: SpecSource,
  { counts, names }: ScaleRequest,
): Promise<SpecEdit> {
  const { castle, infrastructure } = run;
  const { spec } = parseOrThrow(source.text, source.file, castle.files);
  const pools = [...listPoolSections(spec).keys()];
  const unknown = Object.keys(counts).find((pool) => !pools.includes(pool));
  if (unknown !== undefined) {
    throw new CastleError("command/usage", {
      message: `Cluster ${castle.name} has no pool ${unknown}, only ${pools.join(", ")}`,
      hint: `to add it, define nodes.pools.${unknown} in castle.yaml, then: castle up`,
    });
  }
  const current = new Set(castle.nodes.map(({ address }) => address));
  const avoid = [...(await listQuarantinedAddresses(run))];
  for (;;) {
    const layout = scaleLayout({ castle, spec }, counts, avoid);
    if (layout === undefined) {
      const wanted = Object.entries(counts).map(([pool, count]) => `${count} nodes in ${pool}`);
      throw new CastleError("lifecycle/no-room", {
        message: `${castle.network.cidr} has no free addresses for ${wanted.join(" and ")}`,
        hint: "request fewer nodes, or enlarge network.cidr in castle.yaml",
      });
    }
    const fresh = [...layout.nodes.values()].flat().filter((address) => !current.has(address));
    const taken = await findOccupants(
      infrastructure,
      fresh.map((address) => ({ address })),
    );
    if (taken.length === 0) {
      const edit = await toSpecEdit(run, source, { ...layout, names });
      assertNamesUsed(edit, [...(names?.values() ?? [])].flat());
      return edit;
    }
    avoid.push(...taken.map(({ address }) => address));
  }
}

function assertNamesUsed({ castle }: SpecEdit, names: readonly string[]): void {
  const unused = names.filter((name) => castle.nodes.every((node) => node.name !== dropDomain(name)));
  if (unused.length === 0) return;
  throw new CastleError("command/usage", {
    message: `No new node would be named ${unused.join(", ")}: a pool uses its spare names first`,
    hint: "request more nodes, or delete the spare names from castle.yaml",
  });
}

/** The edit that moves the whole cluster. @throws CastleError spec/invalid */
export function planShiftEdit(
  run: Pick<CastleRun, "castle" | "home">,
  source: SpecSource,
  { to, pool }: { readonly to: string; readonly pool?: string | undefined },
): Promise<SpecEdit> {
  return toSpecEdit(run, source, shiftLayout(run.castle, to, pool));
}

async function toSpecEdit(
  { home, castle }: Pick<CastleRun, "castle" | "home">,
  { path, text, file }: SpecSource,
  layout: Layout,
): Promise<SpecEdit> {
  const previous = previousTexts(await readLedger(home), text);
  const { talos, kubernetes, files } = castle;
  const edited = recordInheritance(
    smallestEdit({ text, former: previous }, file, layout, files),
    castle,
    file,
  );
  // If the text pins no versions, it describes the defaults instead of those that run.
  return { text: edited.text, castle: { ...edited.castle, talos, kubernetes }, path, before: text };
}

/** An edit of castle.yaml that is not written yet. */
export interface SpecEdit extends EditedSpec {
  readonly path: string;
  /** The text that the edit is based on. */
  readonly before: string;
  /** Nodes to remove that are already missing from this text. */
  readonly pruned?: readonly CastleNode[];
}

/**
 * Writes the edited castle.yaml atomically, and only if the file still has the text that the edit is based on.
 * @throws CastleError spec/changed
 */
export async function writeSpec(
  { home }: Pick<CastleRun, "home">,
  { path, before, text }: SpecEdit,
): Promise<void> {
  if (before === text) return;
  const now = decodeEditableText(await readFile(path));
  if (now === text) return;
  if (now !== before) throw specChangedError(path);
  // The ledger comes first: an interruption in between leaves a harmless record.
  await changeLedger(home, (ledger) => recordEdit(ledger, { before, after: text }));
  await writeFileAtomic(path, text, (await stat(path)).mode % 0o1000);
}

export function specChangedError(path: string): CastleError {
  return new CastleError("spec/changed", {
    message: `${path} was changed while castle was running, so it was not overwritten`,
    hint: "run the same command again to use the new version",
  });
}

/** The same run for the cluster of an edited spec, on the same infrastructure. */
export function runForCastle(run: CastleRun, edited: Pick<EditedSpec, "castle">): CastleRun {
  const castle = keepReplaced(edited.castle, run.castle);
  return { ...run, castle, infrastructure: run.infrastructure.of(castle) };
}
