import type { PartRecipe, PartSource } from "./part.ts";

type GoSource = Extract<PartSource, { kind: "go" }>;

export interface GoProgram extends Pick<PartRecipe, "name" | "version" | "purpose" | "set"> {
  readonly wanted?: boolean;
  readonly source: Omit<GoSource, "kind" | "programs"> & { readonly package: string };
}

/** A part with one Go program that is named after it. */
export function goProgram({ source, wanted, ...rest }: GoProgram): PartRecipe {
  const { package: path, ...flags } = source;
  const go: GoSource = { kind: "go", programs: { [rest.name]: path }, ...flags };
  return { ...rest, source: go, needs: [], wanted: wanted ?? false };
}
