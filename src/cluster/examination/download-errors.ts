import { getLab } from "../../spec/lab.ts";
import type { DoctorInput } from "./rule.ts";

/** Messages from containerd, CRI-O, Flux and common registries. The first match wins. */
const PATTERNS = [
  [
    "architecture",
    /no match for platform|no matching manifest for|no image found in (?:manifest list|image index)/,
  ],
  ["rate-limit", /toomanyrequests|too many requests/i],
  ["tls", /x509: |HTTP response to HTTPS client/],
  [
    "login",
    /access denied|denied:|unauthorized|403 Forbidden|no basic auth credentials|authentication required/i,
  ],
  [
    "unreachable",
    /dial tcp|no such host|connection re(?:set|fused)|handshake timeout|deadline exceeded|Bad Gateway|Service Unavailable|Gateway Timeout/i,
  ],
  ["not-found", /not found|(?:manifest|name)[ _]unknown/i],
] as const;

export type DownloadError = (typeof PATTERNS)[number][0];

/** Why an image, a chart or a repository could not be downloaded. */
export function classifyDownloadError(message: string): DownloadError | undefined {
  return PATTERNS.find(([, pattern]) => pattern.test(message))?.[0];
}

/** The value of hypervisor.lab.internet; undefined if the cluster is not known to be a lab. */
export function getLabInternet({ castle }: DoctorInput): boolean | "images" | undefined {
  const lab = castle && getLab(castle);
  return lab && (lab.internet ?? true);
}

export const ENABLE_INTERNET = "set hypervisor.lab.internet to true in castle.yaml and run castle up";
