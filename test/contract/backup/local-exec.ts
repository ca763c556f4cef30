import { spawn } from "node:child_process";
import { once } from "node:events";
import { PassThrough } from "node:stream";
import type { Exec, PodCommand } from "../../../src/clients/kubernetes/pod-exec.ts";

/** Runs a pod's command on this machine. As in a pod, closing it only ends its input and output. */
export function execLocally(
  { command: [file = "", ...args], onStderr, signal }: Pick<PodCommand, "command" | "onStderr" | "signal">,
  options: { readonly cwd: string; readonly env?: NodeJS.ProcessEnv },
): Exec {
  const child = spawn(file, args, { ...options, detached: true });
  const [stdin, stdout] = [new PassThrough(), child.stdout.pipe(new PassThrough())];
  stdin.pipe(child.stdin).on("error", () => undefined);
  let stderr = "";
  child.stderr.on("data", (chunk: Buffer) => {
    stderr += chunk.toString();
    onStderr?.(chunk);
  });
  const close = () => {
    for (const stream of child.stdio) stream?.destroy();
    stdout.end();
  };
  signal.addEventListener("abort", close);
  const finished = once(child, "close").then(() => {
    signal.removeEventListener("abort", close);
    return { exitCode: child.exitCode ?? 1, stderr };
  });
  return { stdin, stdout, finished, close };
}
