import { once } from "node:events";
import { dirname, join } from "node:path";
import { resolvePaths } from "../../../cluster/context/context.ts";
import { CLIENT_ID, CLIENT_SECRET } from "../../../cluster/secrets/secret-store.ts";
import { serveInfisical } from "../../../lab/infisical/server.ts";
import { writeFileAtomic } from "../../../support/write-file.ts";
import type { CommandLine } from "../../context.ts";

interface InfisicalFlags {
  readonly port: number;
}

/** Prints where the server and its credentials are, but never the credentials. */
export async function serveInfisicalStandIn(this: CommandLine, { port }: InfisicalFlags): Promise<void> {
  const folder = join(dirname(resolvePaths(this).labs), "infisical");
  const server = await serveInfisical({ folder, port });
  const environment = join(folder, "environment");
  await writeFileAtomic(
    environment,
    `export ${CLIENT_ID}=${server.clientId}\nexport ${CLIENT_SECRET}=${server.clientSecret}\n`,
  );
  this.process.stdout.write(
    `A mock Infisical server is listening at ${server.url}\ncastle.yaml:  secrets: { infisical: { project: ${server.project}, environment: dev, url: ${server.url} } }\ncredentials:  . ${environment}\npermissions, token lifetime, lockout and faults (reloaded on each request): ${server.settings}\n`,
  );
  if (!this.signal.aborted) await once(this.signal, "abort");
  await server.close();
}
