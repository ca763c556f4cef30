import { fileURLToPath } from "node:url";
import { execa } from "execa";
import { readCredentials } from "../../../src/clients/kubernetes/credentials.ts";
import { lanNamespace } from "../../../src/lab/namespaces.ts";
import { Secret } from "../../../src/support/secret.ts";
import { type ProbeAnswer, summarize } from "../../fixtures/open-loop/open-loop.ts";
import type { BlogCastle } from "../blog-castle.ts";

const LOOP = fileURLToPath(new URL("write-loop.js", import.meta.url));

/** Reads the blog and writes through the VIP, from the cluster's network and without retries, while the action runs. */
export async function withClients(blog: BlogCastle, prefix: string, action: () => Promise<unknown>) {
  const { castle } = blog;
  const { server, tls } = readCredentials(new Secret(await castle.run("kubeconfig", "--lan")));
  const writer = execa("nsenter", [`--net=/run/netns/${lanNamespace(castle.name)}`, process.execPath, LOOP]);
  const [ca, cert, key] = [tls.ca, tls.cert, tls.key].map(String);
  writer.stdin.write(`${JSON.stringify({ server: server.origin, prefix, ca, cert, key })}\n`);
  const stopReading = await blog.visitors({ interval: 200, duration: 900_000 });
  const [outcome] = await Promise.allSettled([action()]);
  writer.stdin.end();
  const [reads, { stdout }] = await Promise.all([stopReading(), writer]);
  if (outcome.status === "rejected") throw outcome.reason;
  const answers: (ProbeAnswer & { name: string })[] = stdout.split("\n").map((line) => JSON.parse(line));
  const writes = summarize(answers);
  const describe = ({ lost, failures, ...rest }: typeof writes) =>
    `${lost} of ${rest.answers.length} failed ${JSON.stringify(failures)}, ${rest.answers.filter(({ at, end }) => end - at > 1_000).length} took over 1 s, longest gap ${Math.round(rest.gap)} ms`;
  console.log(`${prefix}: reads ${describe(reads)}; writes ${describe(writes)}`);
  const failed = [...reads.answers, ...answers].filter((answer) => answer.outcome !== "200");
  if (failed.length > 0 && failed.length < 20)
    console.log(failed.map((one) => `${new Date(one.at).toISOString()} ${one.outcome}`).join(", "));
  return {
    reads,
    writes,
    acknowledged: answers.filter((answer) => answer.outcome === "200").map(({ name }) => name),
  };
}
