import { getValue, setValue } from "../../features/secrets/values.ts";
import { createResult } from "../create-result.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { createCommand } from "../output.ts";

export const runSet = createCommand(async (context, { file }: FileFlags & OutputFlags, name: string) => {
  const data = await setValue(context, file, name, context.process.stdin);
  const copy =
    data.former === undefined ? "" : `. To read the former value: castle secrets get ${data.former} FILE`;
  return createResult({ kind: "SecretValue", data, text: `Stored ${name} in ${data.store}${copy}` });
});

export const runGet = createCommand(
  async (context, { file }: FileFlags & OutputFlags, name: string, destination: string) =>
    createResult({
      kind: "SecretValue",
      data: await getValue(context, file, name, destination),
      text: `Wrote ${name} to ${destination}. To store your changes: castle secrets set ${name} < ${destination}`,
    }),
);
