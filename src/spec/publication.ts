import { z } from "zod";
import type { Site } from "./castle.ts";
import { readDocument } from "./document.ts";
import { Draft } from "./draft.ts";
import type { SpecProblem } from "./problem.ts";
import { siteSection } from "./schema.ts";
import { gitopsSection } from "./schema-gitops.ts";
import { parseWithStrayCheck } from "./stray-characters.ts";
import { reportIssues } from "./structure.ts";
import { isMapping, omitUndefined } from "./config-tree.ts";

/** Sites and their manifests without a cluster definition. Works with any cluster that Flux manages. */
export interface Publication {
  readonly gitops: {
    readonly repository: string;
    /** The same as in a full castle.yaml. */
    readonly ca?: string;
    readonly branch: string;
    readonly path?: string;
  };
  readonly sites: readonly Site[];
}

export type ParsedPublication =
  | { readonly publication: Publication }
  | { readonly problems: readonly [SpecProblem, ...SpecProblem[]] };

/** The same keys as in a castle.yaml, of which repository and image have no default here. */
const publicationSchema = z.strictObject(
  {
    gitops: gitopsSection.extend({ repository: gitopsSection.shape.repository.unwrap() }),
    sites: z.array(siteSection.extend({ image: siteSection.shape.image.unwrap() }), {
      error: "a list of sites",
    }),
  },
  { error: "a section with the keys gitops, sites" },
);

/** Whether the file has sites but no `castle` key. */
export function isPublication(text: string): boolean {
  const { value } = readDocument(text);
  return isMapping(value) && "sites" in value && !("castle" in value);
}

/** Parses a file that has only sites. Returns all problems together, as for a full castle.yaml. */
export function parsePublication(text: string, file: string): ParsedPublication {
  return parseWithStrayCheck({ text, file }, (one) => parseText(one, file));
}

function parseText(text: string, file: string): ParsedPublication {
  const document = readDocument(text);
  const draft = new Draft(document, file);
  const parsed = publicationSchema.safeParse(document.value);
  if (!parsed.success) reportIssues(parsed.error.issues, document.value, draft);
  const [first, ...rest] = draft.problems;
  if (first !== undefined) return { problems: [first, ...rest] };
  if (!parsed.success) throw new Error("the file failed to parse without an error");
  const { gitops, sites } = parsed.data;
  const { repository, ca, branch = "main", path } = gitops;
  return {
    publication: {
      gitops: omitUndefined({ repository, ca, branch, path }),
      sites: sites.map(({ source = ".", ...site }) => omitUndefined({ ...site, source })),
    },
  };
}
