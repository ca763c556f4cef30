import { formatCure } from "./classify/cure-text.ts";
import type { AssessedGhost } from "./classify/ghost.ts";
import type { RuleFinding } from "../../manifests/read/finding.ts";

/** Converts the ghosts that `src/features/ghosts/classify` classified into diagnoses. */
export function diagnoseGhosts(ghosts: readonly AssessedGhost[]): readonly RuleFinding[] {
  return ghosts
    .filter(({ state }) => state.kind === "ghost")
    .map(({ class: name, title, subject, evidence, cures }) => ({
      disease: "ghost",
      // A stale entry in discovery or Kubernetes does not affect quorum.
      severity: name === "G7" ? "warning" : "critical",
      object: subject,
      message: `${name}: ${title}`,
      evidence: evidence.map(({ source, fact }) => `${source}: ${fact}`),
      fix: cures.map(formatCure).join(", then "),
      command: "castle ghosts --cure",
    }));
}
