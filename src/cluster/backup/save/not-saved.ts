import type { HostContext } from "../../context/context.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { OrphanedFolder } from "../../infrastructure/effects.ts";

/** Why data cannot be saved, and what would change that. */
export interface Obstacle {
  /** Completes "… cannot be saved, because". */
  readonly reason: string;
  readonly hint: string;
}

/** Data that a plan destroys, and that castle cannot save first. */
export interface Unsaved extends Obstacle {
  /** A claim, a folder, or "any volume on NODE". */
  readonly name: string;
  readonly orphan?: OrphanedFolder;
}

export function toObstacle({ message, hint = "fix the cause" }: CastleError): Obstacle {
  return { reason: `of this error: ${message}`, hint };
}

export function describeUnready(nodes: readonly string[]): Obstacle {
  return {
    reason: `${nodes.join(", ")} ${nodes.length === 1 ? "is" : "are"} not Ready`,
    hint: "bring the node back; castle doctor shows what is wrong with it",
  };
}

/** One sentence for each reason. */
export function describeUnsaved(unsaved: readonly Unsaved[]): readonly string[] {
  return [...new Set(unsaved.map(({ reason }) => reason))].map((reason) => {
    const names = unsaved.flatMap((one) => (one.reason === reason ? one.name : []));
    return `The data of ${[...new Set(names)].join(", ")} cannot be saved first, because ${reason}`;
  });
}

export function notSavedError(
  { acceptsDataLoss }: Pick<HostContext, "acceptsDataLoss">,
  unsaved: readonly Unsaved[],
  cause?: CastleError,
): CastleError {
  const hints = [...new Set(unsaved.map(({ hint }) => hint))].join("; ");
  const override = acceptsDataLoss === false ? ". To lose what no backup has, add --accept-data-loss" : "";
  return new CastleError("volume/not-saved", {
    message: `${describeUnsaved(unsaved).join(". ")}. No data was changed`,
    hint: `${hints}; then run the same command again${override}`,
    details: { unsaved: unsaved.map(({ name }) => name) },
    ...(cause && { cause }),
  });
}
