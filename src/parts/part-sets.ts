import type { Castle } from "../spec/castle.ts";
import type { Part, PartSet } from "./part.ts";

/** Every set, in the order of the catalogue. */
export const allPartSets: readonly PartSet[] = ["machines", "platform", "monitoring"];

/** The sets of parts that a castle's lab needs: nothing of the platform where no Git repository owns one. */
export function partSets({ gitops, monitoring }: Pick<Castle, "gitops" | "monitoring">): readonly PartSet[] {
  if (gitops === undefined) return ["machines"];
  return monitoring?.prometheus === true ? ["machines", "platform", "monitoring"] : ["machines", "platform"];
}

/**
 * Whether a castle in the lab can only be raised with this part: its machines' parts, and the files that its platform is
 * rendered from. The platform's programs may come while the machines boot.
 */
export function isNeededFirst({ set, source }: Pick<Part, "set" | "source">): boolean {
  return set === "machines" || source.kind === "module-files" || source.kind === "nginx-base";
}
