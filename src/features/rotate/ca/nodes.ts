import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { poll } from "../../../support/poll.ts";
import { activeConfig } from "../../../clients/talos/active-config.ts";
import type { AuthorityName, CaRotation } from "../../../formats/secrets/ca-rotation.ts";
import { TalosClient } from "../../../clients/talos/client.ts";
import type { Credentials } from "../../../clients/talos/talosconfig.ts";
import type { CastleRun } from "../../../cluster/infrastructure/castle-run.ts";
import { issueAdmin } from "../../../cluster/infrastructure/ca-rotation.ts";
import { APID_PORT } from "../../../cluster/infrastructure/client-config.ts";

/** Uses a new connection, because an open one outlives the certificates that it was made with. */
export async function withNode<T>(
  { infrastructure }: Pick<CastleRun, "infrastructure">,
  { name, address }: CastleNode,
  credentials: Credentials,
  work: (client: TalosClient) => Promise<T>,
): Promise<T> {
  const client = new TalosClient({
    endpoint: await infrastructure.reach(address, APID_PORT),
    name,
    credentials,
  });
  return work(client).finally(() => client.close());
}

/** Reads a node's configuration with the first of these credentials that it accepts. @throws CastleError talos/… */
export async function readNodeConfig(
  run: Pick<CastleRun, "infrastructure" | "signal">,
  node: CastleNode,
  [credentials, ...others]: readonly [Credentials, ...Credentials[]],
): Promise<string> {
  const { signal } = run;
  try {
    return (await withNode(run, node, credentials, (client) => activeConfig(client, { signal }))) ?? "";
  } catch (error) {
    const [next, ...rest] = others;
    if (next === undefined || !isFailure(error)) throw error;
    return readNodeConfig(run, node, [next, ...rest]);
  }
}

/**
 * Waits until nothing is missing. Servers restart with their new certificates, so a failed call only delays the wait.
 * @param findMissing says what is not the case yet
 * @throws CastleError lifecycle/timed-out
 */
export async function waitUntilRotated(
  { timeout, signal }: Pick<CastleRun, "timeout" | "signal">,
  name: AuthorityName,
  findMissing: () => Promise<string | undefined>,
): Promise<void> {
  let missing: string | undefined;
  const check = async () => {
    missing = await findMissing().catch((error: unknown) => {
      if (!isFailure(error)) throw error;
      return error.message;
    });
    return missing === undefined || undefined;
  };
  await poll(check, {
    interval: 500,
    maxInterval: 2_000,
    timeout,
    signal,
    onTimeout: () =>
      new CastleError("lifecycle/timed-out", {
        message: `The rotation stopped after waiting for ${timeout / 1000} s: ${missing}`,
        hint: `castle doctor shows the cause; castle rotate ${name}-ca continues from here`,
      }),
  });
}

/**
 * Checks that a server is in the rotation's phase: it accepts the new CA, has a certificate from the issuing one, and
 * at the end refuses the old one.
 * @param call fails with a code that ends in /refused if the server refuses the credentials
 * @returns what is not the case yet
 */
export async function probePhase(
  { name, phase, old, next }: CaRotation,
  { node, now }: { readonly node: CastleNode; readonly now: Date },
  call: (credentials: Credentials) => Promise<unknown>,
): Promise<string | undefined> {
  await call(await issueAdmin(name, next, [phase === "trust" ? old : next], now));
  if (phase !== "drop") return undefined;
  try {
    await call(await issueAdmin(name, old, [next], now));
    return `${node.name} still accepts the old CA`;
  } catch (error) {
    if (isFailure(error) && error.code.endsWith("/refused")) return undefined;
    throw error;
  }
}
