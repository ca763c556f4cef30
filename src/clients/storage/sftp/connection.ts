import { createHash } from "node:crypto";
import { setMaxListeners } from "node:events";
import { connect } from "node:net";
import ssh2, { type AnyAuthMethod, type ParsedKey, type ServerHostKeyAlgorithm } from "ssh2";
import { z } from "zod";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { interruptible } from "../../../support/interruptible.ts";
import { Secret } from "../../../support/secret.ts";
import type { SftpAddress } from "./address.ts";

export interface SftpLogin {
  /** castle's own key, which is tried first. */
  readonly privateKey: Secret | undefined;
  /** The user's keys, and the socket of their SSH agent. */
  readonly user?: { readonly keys: readonly Secret[]; readonly agent: string | undefined };
  /** The trusted ones, as "TYPE BASE64". */
  readonly hostKeys: readonly string[];
  readonly onHostKey?: (trusted: string) => void;
}

export interface SftpServer {
  readonly address: SftpAddress;
  readonly login: () => Promise<SftpLogin>;
  readonly signal: AbortSignal;
  /** Milliseconds that the server may take for its next response. */
  readonly deadline?: number | undefined;
}

/** Leaves a NAS time to start its disks. */
const RESPONSE_TIMEOUT_MS = 90_000;
const HOST_KEY_TYPES: readonly ServerHostKeyAlgorithm[] = [
  "ssh-ed25519",
  "ecdsa-sha2-nistp256",
  "ecdsa-sha2-nistp384",
  "ecdsa-sha2-nistp521",
  "rsa-sha2-512",
  "rsa-sha2-256",
];

const loginFailureShape = z.object({
  isUnreachable: z.boolean().optional(),
  isRefused: z.boolean().optional(),
  /** If castle's key was refused: its line for authorized_keys. */
  authorizedKey: z.string().optional(),
  /** If no key of the server is known. Never set for one that has changed. */
  unknownHost: z.object({ key: z.string(), fingerprint: z.string() }).optional(),
});
type LoginFailure = z.infer<typeof loginFailureShape>;

/** Empty for any other error. */
export function readLoginFailure(error: unknown): LoginFailure {
  return loginFailureShape.safeParse(error instanceof CastleError ? error.details : {}).data ?? {};
}

export interface SshConnection {
  readonly client: ssh2.Client;
  /** Aborted with the reason when the connection ends. */
  readonly ended: AbortSignal;
  readonly count: (change: 1 | -1) => void;
  readonly request: <T = void>(
    send: (done: (error: Error | null | undefined, value: T) => void) => unknown,
  ) => Promise<T>;
  readonly close: (reason?: string) => void;
  /** @param problem completes "The SFTP server …" */
  readonly fail: (problem: string, details?: LoginFailure) => void;
}

/**
 * Logs in. The connection keeps the process alive only while it waits for a response.
 * @param idleTimeout milliseconds without a request after which it is closed
 * @throws CastleError backup/place, command/interrupted
 */
export async function connectSsh(server: SftpServer, idleTimeout?: number): Promise<SshConnection> {
  const { address, signal, deadline = RESPONSE_TIMEOUT_MS } = server;
  const login = await server.login();
  const { host, port, user: username } = address;
  const socket = connect({
    host,
    port,
    noDelay: true,
    keepAlive: true,
    keepAliveInitialDelay: 30_000,
  }).unref();
  const client = new ssh2.Client();
  const closing = new AbortController();
  const ended = AbortSignal.any([closing.signal, signal]);
  let [pending, isReady] = [0, false];
  let timer: NodeJS.Timeout | undefined;
  const fail = (problem: string, details: LoginFailure = {}) => {
    const hint = "check that it is on and awake, and that SFTP is enabled; then run the command again";
    closing.abort(
      new CastleError("backup/place", {
        message: `The SFTP server ${address.server} ${problem}`,
        hint,
        details,
      }),
    );
  };
  const close = (reason = "the connection was closed") =>
    fail(
      `${isReady ? "was disconnected" : "cannot be reached"}: ${reason}`,
      isReady ? {} : { isUnreachable: true },
    );
  /** Counts requests (1) and responses (-1). A NAS whose disks hang still answers keepalive messages, so only these count. */
  const count = (change: 1 | -1) => {
    pending += change;
    if (change === 1 && pending > 1) return;
    clearTimeout(timer);
    if (ended.aborted) return;
    if (pending > 0) timer = setTimeout(fail, deadline, `did not respond within ${deadline / 1000} s`);
    else if (idleTimeout !== undefined) timer = setTimeout(close, idleTimeout).unref();
  };
  /** @throws the reason why the connection has ended, or else the server's error */
  const request = <T = void>(
    send: (done: (error: Error | null | undefined, value: T) => void) => unknown,
  ) => {
    count(1);
    const response = new Promise<T>((resolve, reject) => {
      send((error, value) => (error ? reject(error) : resolve(value)));
    });
    return interruptible(ended, response)
      .catch((error: unknown) => {
        throw closing.signal.aborted && !signal.aborted ? closing.signal.reason : error;
      })
      .finally(() => count(-1));
  };
  const destroy = () => {
    socket.destroy();
    clearTimeout(timer);
  };
  setMaxListeners(0, ended);
  ended.addEventListener("abort", destroy);
  if (ended.aborted) destroy();
  socket.on("error", ({ message }) => close(message)).on("end", close);
  client.on("error", ({ level, message }) => {
    if (level === "client-authentication" || message.includes("Too many authentication failures"))
      closing.abort(refusedError(address, login.privateKey));
    else if (level !== "agent") close(message);
  });
  const hostVerifier = (key: Buffer) => {
    const trusted = login.hostKeys.find((one) => one.endsWith(` ${key.toString("base64")}`));
    if (trusted === undefined) closing.abort(untrustedError(address, key, login.hostKeys.length > 0));
    else login.onHostKey?.(trusted);
    return trusted !== undefined;
  };
  // A server has several host keys, and shows the one whose type the client lists first.
  const rank = (type: string) =>
    Number(login.hostKeys.some((key) => key.startsWith(type.replace(/^rsa.*/, "ssh-rsa"))));
  const algorithms = { serverHostKey: HOST_KEY_TYPES.toSorted((one, other) => rank(other) - rank(one)) };
  const authHandler = listMethods(username, login);
  await request((done) =>
    client
      .once("ready", () => done(undefined))
      .connect({ sock: socket, username, algorithms, hostVerifier, authHandler, readyTimeout: 0 }),
  );
  isReady = true;
  return { client, ended, count, request, close, fail };
}

/** ssh2 skips a key that needs a passphrase. The agent comes last, because a server accepts only a few attempts. */
function listMethods(username: string, { privateKey, user }: SftpLogin): AnyAuthMethod[] {
  const keys = [privateKey ?? [], user?.keys ?? []].flat();
  return [
    ...keys.map((key) => ({ type: "publickey", username, key: key.reveal() }) as const),
    ...(user?.agent === undefined ? [] : [{ type: "agent", username, agent: user.agent } as const]),
  ];
}

/** In OpenSSH's format. ssh2 drops a leading zero of the public key, and then cannot read the result. */
export function generateKey(comment: string): Secret {
  const key = ssh2.utils.generateKeyPairSync("ed25519", { comment }).private;
  return ssh2.utils.parseKey(key) instanceof Error ? generateKey(comment) : new Secret(key);
}

/** The line for authorized_keys. Undefined if the key needs a passphrase, or has an unknown type. */
export function formatAuthorizedKey(privateKey: Secret | undefined): string | undefined {
  const key = ssh2.utils.parseKey(privateKey?.reveal() ?? "");
  return key instanceof Error ? undefined : formatPublicKey(key);
}

/** The line of the first key that an SSH agent has. */
export function findAgentKey(socket: string): Promise<string | undefined> {
  return new Promise((resolve) => {
    new ssh2.OpenSSHAgent(socket).getIdentities((_, [key] = []) =>
      resolve(
        key === undefined || !(typeof key === "object" && "getPublicSSH" in key)
          ? undefined
          : formatPublicKey(key),
      ),
    );
  });
}

function formatPublicKey(key: ParsedKey): string {
  return `restrict ${key.type} ${key.getPublicSSH().toString("base64")} ${key.comment.replaceAll(/[^\w@.-]/g, "")}`.trim();
}

function refusedError({ server, user }: SftpAddress, privateKey: Secret | undefined): CastleError {
  const authorizedKey = formatAuthorizedKey(privateKey);
  const lacksKey = authorizedKey === undefined;
  return new CastleError("backup/place", {
    message: `The SFTP server ${server} refused ${lacksKey ? "your SSH keys" : "castle's SSH key"} for the account ${user}`,
    hint: lacksKey
      ? `add your public key to its authorized_keys; load a key that has a passphrase or another name than ~/.ssh/id_* with ssh-add. For a running cluster, castle backup creates a key`
      : `add this line to its authorized_keys, then run the command again:\n${authorizedKey}`,
    details: { isRefused: true, lacksKey, authorizedKey },
  });
}

function untrustedError({ server }: SftpAddress, key: Buffer, isChanged: boolean): CastleError {
  const fingerprint = `SHA256:${createHash("sha256").update(key).digest("base64").replace(/=+$/, "")}`;
  // The server's text becomes part of a command.
  const type = /^[\w-]*/.exec(key.toString("latin1", 4, 4 + key.readUInt32BE()))?.[0];
  const entry = `${type} ${key.toString("base64")}`;
  return new CastleError("backup/place", {
    message: `The SSH host key of ${server} ${isChanged ? "has changed, so this may be another server" : "is not in your known hosts"}. Its fingerprint is ${fingerprint}`,
    hint: `if the server's own fingerprint is the same, trust it, then run the command again:\nmkdir -p ~/.ssh && echo '${server} ${entry}' >> ~/.ssh/known_hosts`,
    details: isChanged ? {} : { unknownHost: { key: entry, fingerprint } },
  });
}
