import { z } from "zod";
import { parseJson } from "../../../support/json.ts";

const Resource = z.object({ addr: z.string() });
const Hook = z.object({
  resource: Resource,
  action: z.string().optional(),
  elapsed_seconds: z.number().optional(),
});

export const Diagnostic = z.object({
  severity: z.enum(["error", "warning"]),
  summary: z.string(),
  detail: z.string().default(""),
  address: z.string().optional(),
});

const PlannedChange = z.object({ resource: Resource, action: z.string() });

export type PlannedChange = z.infer<typeof PlannedChange>;

export type Diagnostic = z.infer<typeof Diagnostic>;

/** The messages that castle uses from Terraform's machine-readable UI. Format 1.x is backward compatible. */
const Message = z.discriminatedUnion("type", [
  z.object({
    type: z.enum(["apply_start", "apply_progress", "apply_complete", "apply_errored"]),
    hook: Hook,
  }),
  z.object({ type: z.enum(["refresh_start", "refresh_complete"]), hook: Hook }),
  z.object({
    type: z.literal("planned_change"),
    change: PlannedChange,
  }),
  z.object({ type: z.literal("diagnostic"), diagnostic: Diagnostic }),
]);

export type TerraformMessage = z.infer<typeof Message>;

/** Returns undefined for irrelevant or non-JSON lines, such as a stack trace. */
export function parseMessage(line: string): TerraformMessage | undefined {
  return Message.safeParse(parseJson(line)).data;
}
