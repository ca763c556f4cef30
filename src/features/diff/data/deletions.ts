import { isDeepStrictEqual } from "node:util";
import { selectMap, selectString } from "../../../manifests/read/objects/fields.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import {
  type ClusterChange,
  formatObject,
  identify,
  type ObjectPair,
  type Owner,
  pairObjects,
} from "../owner.ts";
import { isForced } from "../rules/immutable.ts";
import { findRefusedFields } from "../rules/refused.ts";
import {
  deletesGenerated,
  explainNoPruning,
  explainOrphaning,
  explainProtection,
  explainReinstall,
  hasPruning,
  identifyTarget,
  isSkipped,
  isSuspended,
  listPredecessors,
  readSpec,
  uninstallsOnFailure,
} from "./policies.ts";
import { listReplicaClaims, Tree } from "./tree.ts";

/** One way in which an object is deleted. `reason` follows it from the edit to the object. */
export type Cause = { readonly reason: string } & (
  | { readonly type: "pruned" | "owner-deleted"; readonly owner: Owner }
  | { readonly type: "contained" | "whenDeleted" | "whenScaled"; readonly parent: Manifest }
  | { readonly type: "forced" | "generated" | "root" }
);

const RETENTION = "spec.persistentVolumeClaimRetentionPolicy";

/** Follows a change through the controllers. Where they race, the order that deletes more counts. */
export class Deletions {
  readonly before: Tree;
  readonly after: Tree;
  readonly deleted = new Map<string, { object: Manifest; causes: [Cause, ...Cause[]] }>();
  /** Objects that an owner gives up without deleting them. Something else may still delete them. */
  readonly spared = new Map<string, { object: Manifest; reason: string }>();
  /** Owners that delete all their objects, and why. */
  readonly emptied = new Map<Owner, string>();

  constructor(change: ClusterChange) {
    this.before = new Tree(change.before);
    this.after = new Tree(change.after);
    for (const owner of change.before) this.#updateOwner(owner);
    for (const pair of pairObjects(change)) this.#updateObject(pair, change);
    // Both loops also visit what they add.
    for (const { object, causes } of this.deleted.values()) this.#cascade(object, causes);
    for (const { object, reason } of this.spared.values()) {
      if (this.after.find(object) || this.deleted.has(identify(object))) continue;
      for (const child of this.#listChildren(object)) this.#spare(child, reason);
    }
  }

  /** The new owner that continues the work of a removed one. */
  findRenamed(owner: Owner): Owner | undefined {
    return this.after.owners.find(
      (one) => !this.before.asOwner(one.manifest) && identifyTarget(owner) === identifyTarget(one),
    );
  }

  #delete(object: Manifest, cause: Cause): void {
    const known = this.deleted.get(identify(object));
    if (known) known.causes.push(cause);
    else this.deleted.set(identify(object), { object, causes: [cause] });
  }

  #spare(object: Manifest, reason: string): void {
    if (!this.spared.has(identify(object))) this.spared.set(identify(object), { object, reason });
  }

  #listGenerated(object: Manifest): readonly Manifest[] {
    return this.before.owners
      .filter(({ generator }) => generator && identify(generator) === identify(object))
      .map(({ manifest }) => manifest);
  }

  #listChildren(object: Manifest): readonly Manifest[] {
    return [
      ...(this.before.asOwner(object)?.objects ?? []),
      ...this.#listGenerated(object),
      ...listReplicaClaims(object, 1),
    ];
  }

  #updateOwner(owner: Owner): void {
    const next = this.after.asOwner(owner.manifest);
    if (owner.generator) this.#updateGenerated(owner, owner.generator, next);
    this.#removeRoot(owner);
    if (next === undefined) {
      const renamed = this.findRenamed(owner);
      // The old owner still builds its folder until it is deleted. A new HelmRelease upgrades the old release.
      if (renamed && (owner.manifest.kind === "HelmRelease" || !isSuspended(owner.manifest)))
        this.#prune(owner, { ...renamed, manifest: owner.manifest });
      return;
    }
    const reinstall = explainReinstall(owner, next);
    if (reinstall === undefined) this.#prune(owner, next);
    else this.#empty(owner, "pruned", `${reinstall}, so Helm uninstalls the release first.`);
  }

  /** A root of Argo CD often has a parent outside the repository, which may prune it. */
  #removeRoot(owner: Owner): void {
    const root = owner.generator ?? owner.manifest;
    if (this.after.find(root) || (this.before.findApplier(root) ?? owner) !== owner) return;
    const name = formatObject(root);
    const reason = `${name} leaves the repository, and whatever applied it may delete it.`;
    if (owner.manifest.kind === "Application") this.#delete(root, { type: "root", reason });
    else this.#spare(owner.manifest, `${name} was applied by hand, so no controller deletes it`);
  }

  #updateGenerated(owner: Owner, generator: Manifest, next: Owner | undefined): void {
    const current = this.after.find(generator);
    if (current === undefined || (next?.generator && identify(next.generator) === identify(generator)))
      return;
    if (this.after.asOwner(generator)?.gaps.length) return;
    const name = formatObject(generator);
    if ([generator, current].some(deletesGenerated))
      this.#delete(owner.manifest, {
        type: "generated",
        reason: `${name} no longer generates ${owner.name}, and deletes it.`,
      });
    else this.#spare(owner.manifest, `${name} does not delete ${owner.name}`);
  }

  #prune(owner: Owner, next: Owner): void {
    if (next.gaps.length > 0) return;
    const remaining = new Set(next.objects.map(identify));
    const noPruning = explainNoPruning(owner, next);
    for (const object of owner.objects) {
      if (remaining.has(identify(object)) || this.#isHandedOver(object, owner, next)) continue;
      const protection = explainProtection(object, owner, "Prune") ?? noPruning;
      if (protection !== undefined) this.#spare(object, protection);
      else this.#delete(object, { type: "pruned", owner, reason: this.#explainPruning(object, owner, next) });
    }
  }

  /** A Kustomization does not prune an object that another one has labeled as its own by then. */
  #isHandedOver(object: Manifest, owner: Owner, next: Owner): boolean {
    const target = this.after.applied.get(identify(object));
    if (target === undefined || isSkipped(target.object, target.owner)) return false;
    const earlier = listPredecessors(owner, this.before.owners).find(
      ({ name }) => name === target.owner.name,
    );
    return (
      earlier !== undefined &&
      isDeepStrictEqual(
        selectMap(earlier.manifest.body, "spec"),
        selectMap(target.owner.manifest.body, "spec"),
      ) &&
      listPredecessors(next, this.after.owners).includes(target.owner)
    );
  }

  #explainPruning(object: Manifest, owner: Owner, next: Owner): string {
    const name = formatObject(object);
    const target = this.after.findApplier(object);
    const child = this.before.asOwner(object);
    const renamed = child && this.findRenamed(child);
    const isHelm = owner.manifest.kind === "HelmRelease";
    const isRace = !isHelm && target?.manifest.kind === owner.manifest.kind;
    return [
      renamed && `${name} becomes ${renamed.name}.`,
      isHelm
        ? `The chart of ${owner.name} no longer renders ${name}, so Helm deletes it.`
        : `${owner.name} no longer applies ${name}, and prunes it${isRace ? ` unless ${target.name} happens to take it over first` : ""}.`,
      target && !isRace && `That ${target.name} applies it does not prevent this.`,
      hasPruning(owner) !== hasPruning(next) &&
        "`prune` changes in the same commit, so either value can apply.",
      isSuspended(next.manifest) && `This happens at the latest when ${owner.name} is resumed.`,
    ]
      .filter(Boolean)
      .join(" ");
  }

  #empty(owner: Owner, type: "pruned" | "owner-deleted", reason: string): void {
    this.emptied.set(owner, reason);
    const hasGaps = Boolean(this.after.asOwner(owner.manifest)?.gaps.length);
    for (const object of owner.objects) {
      if (hasGaps && !this.after.find(object)) continue;
      const protection = explainProtection(object, owner, "Delete");
      if (protection === undefined) this.#delete(object, { type, owner, reason });
      else this.#spare(object, protection);
    }
  }

  #updateObject(pair: ObjectPair, change: ClusterChange): void {
    const { before, after, owner } = pair;
    if (isSkipped(after, owner) || isDeepStrictEqual(before.body, after.body)) return;
    if (before.kind === "StatefulSet") this.#scale(before, after);
    const name = formatObject(before);
    if (owner.manifest.kind === "Application" && isForced(pair)) {
      const reason = `With \`Force=true,Replace=true\`, ${owner.name} deletes ${name} when it syncs.`;
      this.#delete(before, { type: "forced", reason });
      return;
    }
    const fields = findRefusedFields(pair, change).join(", ");
    // Flux takes every validation error for an immutable field.
    if (fields === "" && !change.invalid?.includes(name)) return;
    const refusal = `The API server refuses to change ${fields && `${fields} of `}${name}, so ${owner.name}`;
    const old = this.before.asOwner(owner.manifest);
    // Flux also obeys the annotation in the cluster, and can apply the commit before its own settings change.
    if (
      isForced(pair) ||
      (old?.manifest.kind === "Kustomization" && isForced({ before, after: before, owner: old }))
    )
      this.#delete(before, { type: "forced", reason: `${refusal} replaces it by force.` });
    else if (old && uninstallsOnFailure(owner))
      this.#empty(old, "pruned", `${refusal} fails, and its remediation uninstalls the release.`);
  }

  #scale(before: Manifest, after: Manifest): void {
    const { replicas, ordinals } = selectMap(after.body, "spec");
    const scaled = { ...before, body: { spec: { ...selectMap(before.body, "spec"), replicas, ordinals } } };
    const remaining = new Set(listReplicaClaims(scaled, 0).map(identify));
    const event = `${formatObject(before)} scales down`;
    for (const claim of listReplicaClaims(before, 0)) {
      if (remaining.has(identify(claim))) continue;
      if (selectString(after.body, `${RETENTION}.whenScaled`) === "Delete")
        this.#delete(claim, {
          type: "whenScaled",
          parent: before,
          reason: `${event}, and has \`whenScaled: Delete\`.`,
        });
      else this.#spare(claim, `${event}, and retains its claims`);
    }
  }

  #cascade(parent: Manifest, [cause]: readonly [Cause, ...Cause[]]): void {
    const name = formatObject(parent);
    const extend = (sentence: string) => `${cause.reason} ${sentence}`;
    const contents =
      parent.kind === "Namespace" ? `everything in ${name}` : `all objects that ${name} defines`;
    for (const object of this.before.listContents(parent))
      this.#delete(object, { type: "contained", parent, reason: extend(`Kubernetes deletes ${contents}.`) });
    for (const object of this.#listGenerated(parent)) {
      if (parent.kind === "FluxInstance" || isSuspended(parent))
        this.#spare(object, `${name} leaves its applications in place`);
      else
        this.#delete(object, {
          type: "contained",
          parent,
          reason: extend(`${formatObject(object)} is deleted with ${name}.`),
        });
    }
    const isOrphaning =
      "owner" in cause &&
      this.emptied.has(cause.owner) &&
      readSpec(cause.owner, "uninstall.deletionPropagation") === "orphan";
    for (const claim of listReplicaClaims(parent, 1)) {
      if (selectString(parent.body, `${RETENTION}.whenDeleted`) === "Delete" && !isOrphaning)
        this.#delete(claim, {
          type: "whenDeleted",
          parent,
          reason: extend(`${name} has \`whenDeleted: Delete\`.`),
        });
      else this.#spare(claim, `${name} is deleted, but retains its claims`);
    }
    const owner = this.before.asOwner(parent);
    if (owner) this.#deleteOwner(owner, cause.reason);
  }

  #deleteOwner(owner: Owner, reason: string): void {
    const orphaning = explainOrphaning(owner);
    if (orphaning !== undefined) {
      for (const object of owner.objects) this.#spare(object, orphaning);
      return;
    }
    const isRace = owner.objects.some(
      (object) => (this.after.findApplier(object) ?? owner).name !== owner.name,
    );
    const effect =
      owner.manifest.kind === "HelmRelease"
        ? "uninstalls its release"
        : `deletes its objects${isRace ? ", except those that their new owner happens to take over first" : ""}`;
    this.#empty(owner, "owner-deleted", `${reason} Deleting ${owner.name} ${effect}.`);
  }
}
