import { getValue, setValue } from "../../features/secrets/values.ts";
import { createResult } from "../create-result.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { createCommand } from "../output.ts";

export const runSet = createCommand(async (context, { file }: FileFlags & OutputFlags, name: string) => {
  const data = await setValue(context, file, name, context.process.stdin);
  const copy =
    data.former === undefined ? "" : `. To read the former value: castle secrets get ${data.former} FILE`;
  const done = data.pending
    ? `Queued ${name} on this computer for ${data.store}. To write it: castle secrets sync`
    : `Stored ${name} in ${data.store}`;
  return createResult({ kind: "SecretValue", data, text: done + copy, exit: data.pending ? 3 : 0 });
});

export const runGet = createCommand(
  async (context, { file }: FileFlags & OutputFlags, name: string, destination: string) =>
    createResult({
      kind: "SecretValue",
      data: await getValue(context, file, name, destination),
      text: `Wrote ${name} to ${destination}. To store your changes: castle secrets set ${name} < ${destination}`,
    }),
);
