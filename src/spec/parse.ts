import { checkAlertValues } from "./alerts.ts";
import { addBootstrap } from "./bootstrap.ts";
import type { Castle } from "./castle.ts";
import { checkClashes } from "./checks/clashes.ts";
import { checkHypervisor } from "./checks/hypervisor.ts";
import { checkNetwork } from "./checks/network.ts";
import { checkNodes } from "./checks/nodes.ts";
import { checkRequired } from "./checks/required.ts";
import { checkSections } from "./checks/sections.ts";
import { checkVersions } from "./checks/versions.ts";
import { readDocument } from "./document.ts";
import { Draft } from "./draft.ts";
import type { SpecProblem } from "./problem.ts";
import { outline } from "./outline.ts";
import { applyPatchFacts } from "./patch-facts.ts";
import type { SpecFiles } from "./references.ts";
import { resolve } from "./resolve.ts";
import { addPodNetwork } from "./resolve-pod-network.ts";
import { addSecureBoot } from "./resolve-secure-boot.ts";
import { addStorage } from "./resolve-storage.ts";
import { type Spec, specSchema } from "./schema.ts";
import { addSiblingSettings } from "./siblings.ts";
import { parseWithStrayCheck } from "./stray-characters.ts";
import { reportIssues } from "./structure.ts";
import { checkPatchLists } from "./user-patches.ts";

/** Either the cluster that the text describes, or all its problems; `"problems" in parsed` says which. */
export type ParsedSpec =
  | { readonly castle: Castle; readonly spec: Spec }
  | {
      readonly problems: readonly [SpecProblem, ...SpecProblem[]];
      /** Referenced files that were not provided. Loading them may resolve the errors. */
      readonly unread: readonly string[];
    };

/**
 * Parses a castle.yaml. Never throws on invalid content; returns all problems in file order. `file` is the name shown in
 * them.
 */
export function parseSpec(text: string, file: string, files: SpecFiles = new Map()): ParsedSpec {
  return parseWithStrayCheck({ text, file }, (one) => parseText(one, file, files));
}

function parseText(text: string, file: string, files: SpecFiles): ParsedSpec {
  const document = readDocument(text);
  const draft = new Draft(document, file, files);
  if (document.value === undefined || document.value === null) {
    const empty = { message: "the file is empty", hint: "castle init writes one" };
    if (draft.problems.length === 0) draft.problemAt({ line: 1, column: 1 }, [], empty);
    return withProblems(draft);
  }
  const parsed = specSchema.safeParse(document.value);
  if (!parsed.success) reportIssues(parsed.error.issues, document.value, draft);
  if (typeof document.value === "object") checkDraft(draft);
  if (draft.problems.length > 0 || !parsed.success) return withProblems(draft);
  const patched = applyPatchFacts(
    addSiblingSettings(resolve(parsed.data, outline(draft), draft), draft),
    draft,
  );
  const stored = addStorage(addSecureBoot(patched, draft), parsed.data, draft);
  const castle = addBootstrap(addPodNetwork(stored, parsed.data, draft), parsed.data, draft);
  const forNodes = new Set(draft.references);
  checkAlertValues(draft);
  if (draft.problems.length > 0) return withProblems(draft);
  const read = [...files].flatMap(([name, content]) => {
    if ("problem" in content) return [];
    const isForAlerts = draft.references.has(name) && !forNodes.has(name);
    return [[name, isForAlerts ? { ...content, isForAlerts } : content] as const];
  });
  return { castle: read.length === 0 ? castle : { ...castle, files: new Map(read) }, spec: parsed.data };
}

/** Order matters: a value with a problem is excluded from later checks. */
function checkDraft(draft: Draft): void {
  checkHypervisor(draft);
  checkRequired(draft);
  checkVersions(draft);
  checkNodes(draft);
  checkPatchLists(draft);
  checkNetwork(draft);
  checkClashes(draft);
  checkSections(draft);
}

function withProblems(draft: Draft): ParsedSpec {
  const [first, ...rest] = draft.problems;
  if (first === undefined) throw new Error("castle.yaml failed to parse without an error");
  return {
    problems: [first, ...rest],
    unread: [...draft.references].filter((name) => draft.openFile(name) === undefined),
  };
}
