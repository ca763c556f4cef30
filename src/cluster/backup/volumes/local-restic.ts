import { once } from "node:events";
import { createServer } from "node:net";
import { join } from "node:path";
import { openScratch } from "../../../support/scratch-folder.ts";
import type { Secret } from "../../../support/secret.ts";
import { resticEnvironment, type VolumeRepository } from "./repository.ts";

/** What a restic on this machine needs to open the repository. The variables include its key. */
export interface ResticAccess {
  readonly env: Readonly<Record<string, string | Secret>>;
  readonly flags: readonly string[];
}

/** The user's settings for another repository would take precedence. */
const UNSET = ["PASSWORD_FILE", "PASSWORD_COMMAND", "REPOSITORY_FILE", "KEY_HINT"].map((name) => [
  `RESTIC_${name}`,
  "",
]);

/** restic runs this instead of `ssh`. The option takes no commas or double quotes, so the paths are in variables. */
const SFTP_COMMAND =
  "--option=sftp.command=/bin/sh -fc 'IFS=; exec $RELAY_NODE -e $RELAY_SCRIPT $RELAY_SOCKET'";
const RELAY_SCRIPT = `const socket = require("node:net").connect(process.argv[1]).on("close", () => process.exit());
process.stdin.on("end", () => process.exit()).pipe(socket).pipe(process.stdout);`;

/**
 * Runs work that starts restic. Its SFTP requests go through a socket in a private folder, and then castle's connection.
 * @throws CastleError backup/place if that connection fails, because restic may then report damage that does not exist
 */
export async function withResticAccess<T>(
  repository: VolumeRepository,
  work: (access: ResticAccess) => Promise<T>,
): Promise<T> {
  const { location } = repository.storage;
  const env = { ...Object.fromEntries(UNSET), ...resticEnvironment(repository) };
  if (!("sftp" in location)) return work({ env, flags: [] });
  const scratch = await openScratch("s");
  const failure = new AbortController();
  const server = createServer((restic) => {
    const stop = location.sftp.relay(restic, (error) => restic.destroy() && failure.abort(error));
    restic.on("error", stop).on("close", stop);
  });
  const relay = { RELAY_NODE: location.sftp.node, RELAY_SCRIPT, RELAY_SOCKET: join(scratch.path, "s") };
  try {
    await once(server.listen(relay.RELAY_SOCKET), "listening");
    return await work({ env: { ...env, ...relay }, flags: [SFTP_COMMAND] }).finally(() =>
      failure.signal.throwIfAborted(),
    );
  } finally {
    server.close();
    await scratch.remove();
  }
}

const reveal = (value: string | Secret) => (typeof value === "string" ? value : value.reveal());

export function revealVariables({ env }: ResticAccess): Record<string, string> {
  return Object.fromEntries(Object.entries(env).map(([name, value]) => [name, reveal(value)]));
}
