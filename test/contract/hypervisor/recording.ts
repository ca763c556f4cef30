import { readFileSync } from "node:fs";
import { z } from "zod";
import { record } from "./lab.ts";

const lineShape = z.object({
  method: z.string(),
  path: z.string(),
  request: z.string(),
  status: z.number(),
  reason: z.string().nullable(),
  answer: z.string(),
  task: z.string().optional(),
  by: z.string(),
});

/** A question that a real Proxmox VE 9.2.11 was asked, and what it answered. */
export interface Recorded {
  /** Line of the recording, from 1 on. */
  readonly line: number;
  readonly method: string;
  /** With the query, below /api2/json/. */
  readonly path: string;
  /** Fields of the form that was sent. */
  readonly form: URLSearchParams;
  readonly status: number;
  readonly reason: string;
  /** Undefined: there was no body. */
  readonly answer: Readonly<Record<string, unknown>> | undefined;
  /** How the task ended that the call began, if the recording waited for it. */
  readonly taskEnd: string | undefined;
}

/** Reads a file of test/fixtures/proxmox: asked by castle, by the Terraform provider and by a probe. */
export function readRecording(name = "answers.jsonl"): readonly Recorded[] {
  const file = new URL(`../../fixtures/proxmox/${name}`, import.meta.url);
  const lines = readFileSync(file, "utf8").trimEnd().split("\n");
  return lines.map((text, index) => {
    const { method, path, request, status, reason, answer, task } = lineShape.parse(JSON.parse(text));
    return {
      line: index + 1,
      method,
      path: path.replace("/api2/json/", ""),
      form: new URLSearchParams(
        request.startsWith("{") ? z.record(z.string(), z.string()).parse(JSON.parse(request)) : request,
      ),
      status,
      reason: reason ?? "OK",
      answer: answer === "" ? undefined : record(JSON.parse(answer)),
      taskEnd: task?.replace(/^.*⇒ task /, ""),
    };
  });
}

/** Types of all fields, at any depth; of a list the different shapes of its rows. */
export function shapeOf(value: unknown): unknown {
  if (Array.isArray(value)) {
    const shapes = value.map((row) => JSON.stringify(shapeOf(row)));
    return [...new Set(shapes)].sort().map((text): unknown => JSON.parse(text));
  }
  if (typeof value !== "object" || value === null) return value === null ? "null" : typeof value;
  return Object.fromEntries(
    Object.entries(value)
      .map(([key, field]) => [key, shapeOf(field)] as const)
      .sort(([a], [b]) => (a < b ? -1 : 1)),
  );
}

/** Random values, times, sizes and measurements, of which only the type is compared. */
const VARIABLE = /^(digest|smbios1|vmgenid|meta|next-run|snaptime|uptime|cpu|mem|memhost|netin|max\w+)$/;

/** An answer without what differs from run to run. @param more further such keys */
export function generalize(value: unknown, more?: RegExp): unknown {
  if (typeof value === "string" && value.startsWith("UPID:")) return value.split(":")[5];
  if (Array.isArray(value)) return new Set(value.map((row) => generalize(row, more)));
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, field]) => [
      key,
      VARIABLE.test(key) || more?.test(key) ? typeof field : generalize(field, more),
    ]),
  );
}
