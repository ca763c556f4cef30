import { arch, platform } from "node:os";

/** This machine's architecture in Go and OCI notation. Lab nodes have the same. */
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
