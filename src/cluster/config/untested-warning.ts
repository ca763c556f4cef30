import { describeUntested, type SeenVersions } from "../../spec/untested.ts";
import type { HostContext } from "../context/context.ts";

/** All contexts of one command line share their environment. */
const warned = new WeakSet<HostContext["env"]>();

/** Warns once for each command, whether castle.yaml or a node shows the version first. */
export function warnOfUntested(
  { env, report }: Pick<HostContext, "env" | "report">,
  ...seen: readonly SeenVersions[]
): void {
  const warning = describeUntested(...seen);
  if (warning === undefined || warned.has(env)) return;
  warned.add(env);
  report({ type: "warning", ...warning });
}
