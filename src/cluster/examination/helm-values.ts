import { selectValues } from "../../manifests/read/objects/fields.ts";
import type { DoctorInput } from "./rule.ts";
import { editCommand, openCommand } from "../../manifests/read/remedy.ts";

/** The values of a chart, as they are written. */
export interface HelmValues {
  readonly values: unknown;
  /** FILE:LINE, or the cluster. */
  readonly origin: string;
  /** A command that opens or finds their source. */
  readonly command: string;
}

/** Collects values from standalone files, embedded YAML and HelmReleases. */
export function collectHelmValues(input: DoctorInput): readonly HelmValues[] {
  return [
    ...input.others.map(({ body, origin }) => ({ values: body, origin, command: openCommand(origin) })),
    ...input.manifests.flatMap((manifest) => {
      const values =
        manifest.kind === "HelmRelease" ? selectValues(manifest.body, "spec.values")[0] : undefined;
      const { origin } = manifest;
      return values === undefined ? [] : [{ values, origin, command: editCommand(input, manifest) }];
    }),
  ];
}
