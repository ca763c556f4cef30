import { setTimeout as delay } from "node:timers/promises";
import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import { hasAdoptedMachine } from "../../spec/adoption.ts";
import { abortAfter } from "../../support/abort-after.ts";
import type { Castle } from "../../spec/castle.ts";
import { type Environment, LONG_CONNECT_TIMEOUT_MS, sendRequest } from "../../support/http.ts";
import { parseJson } from "../../support/json.ts";
import { sha256 } from "../../support/sha256.ts";
import {
  type Customization,
  describeImage,
  describeInstaller,
  formatCustomization,
  schematicId,
  TALOS_FACTORY,
} from "./schematic.ts";
import { STATUS_CODES } from "node:http";
import { env as processEnv } from "node:process";

const Registered = z.object({ id: z.string() });
const Releases = z.array(z.string()).nonempty();

interface FactoryOptions {
  /** Defaults to the public Talos image factory. */
  readonly factory?: string;
  /** Has the proxy variables; by default those of this process. */
  readonly env?: Environment;
  readonly signal?: AbortSignal | undefined;
}

/** Registers each schematic that a node boots or installs, once. A pinned one is registered already. */
export async function registerSchematics(castle: Castle, options: FactoryOptions): Promise<void> {
  const customizations = castle.nodes
    .flatMap((node) => [
      ...[describeInstaller(castle, node)].filter(({ installer }) => installer === undefined),
      ...(hasAdoptedMachine(node) && !node.metal ? [] : [describeImage(castle, node)]),
    ])
    .filter((one) => one.schematic === sha256(formatCustomization(one)));
  const distinct = new Map(customizations.map((one) => [one.schematic, one]));
  for (const customization of distinct.values()) await registerSchematic(customization, options);
}

/**
 * Registers the schematic, because the factory builds images only for known digests. The empty one is always known.
 * @throws CastleError infra/image-factory
 */
export async function registerSchematic(
  customization: Customization,
  { factory = TALOS_FACTORY, env = processEnv, signal }: FactoryOptions = {},
): Promise<void> {
  const body = formatCustomization(customization);
  const expected = sha256(body);
  if (expected === schematicId([])) return;
  const hint =
    "check the extensions and talos.kernelArgs in castle.yaml, and that this machine can reach the factory";
  try {
    const answer = await sendRequest(new URL(`${factory}/schematics`), {
      method: "POST",
      env,
      connectTimeout: LONG_CONNECT_TIMEOUT_MS,
      body,
      signal: abortAfter(signal, 20_000),
    });
    if (answer.statusCode >= 300) {
      const message = `${factory} rejected the schematic of ${customization.extensions.join(", ") || "talos.kernelArgs"}: ${answer.statusCode} ${await answer.body.text()}`;
      throw new CastleError("infra/image-factory", { message: message.trim(), hint });
    }
    const { id } = Registered.parse(await answer.body.json());
    if (id !== expected) {
      const message = `${factory} returned the schematic ID ${id}, expected ${expected}`;
      throw new CastleError("infra/image-factory", {
        message,
        hint: "this version of castle is too old for the factory",
      });
    }
  } catch (error) {
    if (error instanceof CastleError) throw error;
    signal?.throwIfAborted();
    const message = `the schematic could not be registered with ${factory}`;
    throw new CastleError("infra/image-factory", { message, hint, cause: error });
  }
}

const LOOKUP_TIMEOUT_MS = 5_000;

/** The text of a schematic. Undefined: the factory does not know it, or does not respond. */
export function downloadSchematic(id: string, options: FactoryOptions): Promise<string | undefined> {
  return lookUp(`schematics/${encodeURIComponent(id)}`, options);
}

/** The releases of Talos that the factory builds, without those that it has withdrawn. Undefined: unknown. */
export async function listFactoryReleases(options: FactoryOptions): Promise<readonly string[] | undefined> {
  const text = await lookUp("versions", options);
  return Releases.safeParse(parseJson(text ?? "")).data;
}

async function lookUp(path: string, { factory = TALOS_FACTORY, env = processEnv, signal }: FactoryOptions) {
  try {
    const { statusCode, body } = await sendRequest(new URL(`${factory}/${path}`), {
      method: "GET",
      env,
      signal: abortAfter(signal, LOOKUP_TIMEOUT_MS),
    });
    const text = await body.text();
    return statusCode === 200 ? text : undefined;
  } catch {
    signal?.throwIfAborted();
    return undefined;
  }
}

export interface ImageWait extends Pick<FactoryOptions, "env"> {
  readonly signal: AbortSignal;
  /** Called whenever the status changes. */
  readonly onProgress: (message: string) => void;
  /** The total timeout, in milliseconds. */
  readonly timeout?: number;
  /** Milliseconds between polls. */
  readonly interval?: number;
}

/** Milliseconds. An image with many extensions takes the factory some minutes. */
const BUILD_TIMEOUT_MS = 1_200_000;
const RETRY_DELAY_MS = 5_000;
/** Requests are retried after this long, in case the connection is dead. */
const QUESTION_TIMEOUT_MS = 240_000;

/**
 * Waits until the factory has the image. It builds a rare one during the first request, which takes longer than the 30
 * s that a Proxmox host waits.
 * @returns false: this machine does not reach the factory; the hosts may
 * @throws CastleError infra/image-factory: there is no such image, or it was not built in time
 */
export async function waitForImage(
  url: string,
  { env = processEnv, signal, onProgress, timeout = BUILD_TIMEOUT_MS, interval = RETRY_DELAY_MS }: ImageWait,
): Promise<boolean> {
  const end = performance.now() + timeout;
  let last = "no response yet";
  onProgress("the factory is building the image, which takes a few minutes");
  do {
    const answer = await question(
      url,
      { env, signal },
      Math.min(QUESTION_TIMEOUT_MS, end - performance.now()),
    );
    if (answer === "unreachable") return false;
    if (answer !== "timeout") {
      // The factory redirects to its CDN once the image is built.
      if (answer < 400) return true;
      last = `${answer} ${STATUS_CODES[answer] ?? ""}`.trimEnd();
      // Any other 4xx is final for this image. A busy or failing factory is retried.
      if (answer < 500 && answer !== 429 && answer !== 408) throw noSuchImage(url, last);
    }
    onProgress(`not built yet (${last})`);
    await delay(interval, undefined, { signal }).catch(() => signal.throwIfAborted());
  } while (performance.now() < end);
  throw new CastleError("infra/image-factory", {
    message: `the Talos image was not built within ${Math.round(timeout / 60_000)} min: ${last} (${url})`,
    hint: "run the same command again later; the factory continues building",
  });
}

async function question(
  url: string,
  { env, signal }: { readonly env: Environment; readonly signal: AbortSignal },
  timeout: number,
): Promise<number | "timeout" | "unreachable"> {
  const deadline = AbortSignal.timeout(Math.max(1, Math.round(timeout)));
  try {
    const { statusCode, body } = await sendRequest(new URL(url), {
      method: "HEAD",
      env,
      connectTimeout: LONG_CONNECT_TIMEOUT_MS,
      headersTimeout: 0,
      signal: AbortSignal.any([signal, deadline]),
    });
    await body.dump();
    return statusCode;
  } catch {
    signal.throwIfAborted();
    return deadline.aborted ? "timeout" : "unreachable";
  }
}

function noSuchImage(url: string, status: string): CastleError {
  return new CastleError("infra/image-factory", {
    message: `the factory has no such Talos image: ${status} (${url})`,
    hint: "check talos.version and the extensions in castle.yaml: this version may not have one of the extensions",
  });
}
