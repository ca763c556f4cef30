import { z } from "zod";

// What the JSON documents of `-o json` share. Each folder's documents.ts has the schemas of its own results. The program
// imports only types from these files, so that no command spends time on building the schemas.

type Frozen<T> = T extends readonly (infer Item)[]
  ? readonly Frozen<Item>[]
  : T extends object
    ? { readonly [K in keyof T]: Frozen<T[K]> }
    : T;

/** The type of a schema, read-only at every depth. */
export type Infer<Shape extends z.ZodType> = Frozen<z.infer<Shape>>;

export const milliseconds = z.int().min(0).describe("Milliseconds");
export const path = z.string().describe("Absolute path of a file");
export const role = z.enum(["controlplane", "worker"]);
export const pool = z.string().describe("controlPlanes, workers, or a key of nodes.pools");
export const warnings = z.array(z.object({ message: z.string(), hint: z.string().optional() }));
export const warningsWithIds = z.array(
  z.object({ id: z.string().optional(), message: z.string(), hint: z.string().optional() }),
);

export const variables = z
  .array(z.string())
  .optional()
  .describe("The environment variables that placeholders in castle.yaml have read, if any");

/** For the commands that read placeholders and have no plan. */
export const valueFields = { notes: z.array(z.string()).optional(), variables };
