import { readFileSync } from "node:fs";
import { z } from "zod";

/** The OpenAPI keywords that restrict a value of a CRD. */
export const Constraints = z.object({
  enum: z.array(z.unknown()).optional(),
  pattern: z.string().optional(),
  minimum: z.number().optional(),
  maximum: z.number().optional(),
  minLength: z.number().optional(),
  maxLength: z.number().optional(),
  minItems: z.number().optional(),
  maxItems: z.number().optional(),
});
export type Constraints = z.infer<typeof Constraints>;

/**
 * The compact format of kubernetes.json and platform.json. A type is `string`, `integer`, `number`, `boolean`, `bytes`,
 * `quantity`, `int-or-string`, `any`, `=ONE|OTHER` for an enum, `[TYPE` for a list, `{TYPE` for a map, or a key of `types`
 * or `constrained`. A field whose name ends in `!` is required, and the field `*` stands for all unlisted ones.
 */
const Document = z.object({
  /** The Kubernetes version, with the leading v. */
  version: z.string().optional(),
  /** The Go module of each API group, or of "GROUP KIND" if modules share a group, as MODULE@VERSION. */
  sources: z.record(z.string(), z.string()).default({}),
  /** The type of "APIVERSION KIND". */
  kinds: z.record(z.string(), z.string()),
  types: z.record(z.string(), z.record(z.string(), z.string())),
  constrained: z.record(z.string(), Constraints.extend({ type: z.string() })).default({}),
});
export type SchemaTables = Pick<z.infer<typeof Document>, "kinds" | "types" | "constrained">;

export interface Schema {
  readonly kinds: ReadonlyMap<string, string>;
  readonly types: ReadonlyMap<string, ReadonlyMap<string, Field>>;
  readonly constrained: SchemaTables["constrained"];
}

export interface Field {
  readonly type: string;
  readonly isRequired: boolean;
}

type BundledSchema = Schema & Pick<z.infer<typeof Document>, "version" | "sources">;

let kubernetes: BundledSchema | undefined;
let platform: BundledSchema | undefined;

/** The built-in kinds, from scripts/kubernetes-schema.ts. Read on first use. */
export function kubernetesSchema(): BundledSchema {
  kubernetes ??= readSchema("kubernetes.json");
  return kubernetes;
}

/** The custom resources of the platform, from scripts/platform-schema.ts. Read on first use. */
export function platformSchema(): BundledSchema {
  platform ??= readSchema("platform.json", kubernetesSchema());
  return platform;
}

function readSchema(file: string, base?: Schema): BundledSchema {
  const document = Document.parse(JSON.parse(readFileSync(new URL(file, import.meta.url), "utf8")));
  return { ...document, ...createSchema(document, base) };
}

/** @param base has further types that the tables refer to */
export function createSchema({ kinds, types, constrained }: SchemaTables, base?: Schema): Schema {
  const own = Object.entries(types).map(([name, fields]) => [name, parseFields(fields)] as const);
  return {
    kinds: new Map(Object.entries(kinds)),
    types: new Map([...(base?.types ?? []), ...own]),
    constrained,
  };
}

function parseFields(fields: Readonly<Record<string, string>>): ReadonlyMap<string, Field> {
  return new Map(
    Object.entries(fields).map(([name, type]) => [
      name.replace(/!$/, ""),
      { type, isRequired: name.endsWith("!") },
    ]),
  );
}
