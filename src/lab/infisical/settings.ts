import { readFile } from "node:fs/promises";
import { z } from "zod";
import { ignoreMissingFile } from "../../support/errors/failure.ts";
import { ApiError } from "./api-error.ts";

const ruleShape = z.strictObject({
  subject: z.enum(["secrets", "secret-folders"]),
  /** The action names of Infisical roles; `read` is the legacy action for both describing and reading. */
  action: z.array(z.enum(["read", "describeSecret", "readValue", "create", "edit", "delete"])),
  /** By default everywhere. */
  environment: z.string().optional(),
  /** A folder, or with `/**` at its end that folder and all below it. */
  secretPath: z.string().default("/**"),
});

const settingsShape = z.strictObject({
  accessTokenTTL: z.int().positive().default(2_592_000),
  lockoutThreshold: z.int().positive().default(3),
  lockoutDurationSeconds: z.int().positive().default(300),
  lockoutCounterResetSeconds: z.int().positive().default(30),
  /** A self-hosted server has no rate limits. The free cloud plan allows 120 requests for secrets. */
  requestsPerMinute: z.int().nonnegative().optional(),
  secretRequestsPerMinute: z.int().nonnegative().optional(),
  enforceCapitalization: z.boolean().default(false),
  /** The answer to creating a secret that exists. v0.167.11 gives 500 to the loser of two simultaneous requests. */
  duplicateStatus: z.literal([400, 500]).default(400),
  /** What the role of the identity allows. */
  permissions: z.array(ruleShape).default([
    {
      subject: "secrets",
      action: ["describeSecret", "readValue", "create", "edit", "delete"],
      secretPath: "/**",
    },
    { subject: "secret-folders", action: ["create"], secretPath: "/**" },
  ]),
  /** `read-only` is like `fail`, but for logins too. `approval` is a policy that does not exempt machine identities. */
  writes: z.enum(["work", "fail", "read-only", "approval"]).default("work"),
});

/** Administrator settings, with Infisical's defaults. Durations are in seconds. */
export type InfisicalSettings = z.infer<typeof settingsShape>;
export type InfisicalRule = InfisicalSettings["permissions"][number];

/** @throws ApiError which names what is wrong in the file */
export async function readSettings(file: string): Promise<InfisicalSettings> {
  const text = (await readFile(file, "utf8").catch(ignoreMissingFile)) ?? "{}";
  try {
    return settingsShape.parse(JSON.parse(text));
  } catch (error) {
    const reason = error instanceof z.ZodError ? z.prettifyError(error) : String(error);
    throw new ApiError(500, "InternalServerError", `${file}: ${reason}`);
  }
}
