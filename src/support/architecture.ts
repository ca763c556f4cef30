import { arch, platform } from "node:os";

/** This machine's, as Go and images call it; those of a lab's nodes are the same. */
export function machineArchitecture(): "amd64" | "arm64" {
  return arch() === "arm64" ? "arm64" : "amd64";
}

/** A machine that runs castle, named as Go names it. */
export interface HostPlatform {
  readonly os: string;
  readonly architecture: "amd64" | "arm64";
}

export function detectHostPlatform(): HostPlatform {
  return { os: platform(), architecture: machineArchitecture() };
}
