import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { withTemporaryFolder } from "../../support/scratch-folder.ts";
import type { Secret } from "../../support/secret.ts";
import { quoteAlways } from "../../support/quote.ts";

/** How castle and a Git server authenticate each other. Undefined: by the user's own Git settings. */
export type GitCredentials =
  | {
      readonly kind: "password";
      readonly username: string;
      readonly password: Secret;
      readonly authority?: string | undefined;
    }
  /**
   * The login comes from the user's own settings, if there is one; PEM of the authority that signed the server's
   * certificate.
   */
  | { readonly kind: "authority"; readonly authority: string }
  | {
      readonly kind: "deploy-key";
      /** OpenSSH or PEM, not encrypted. */
      readonly privateKey: Secret;
      /** Lines as in a known_hosts file. Any other server is refused. */
      readonly knownHosts: string;
    };

export interface GitAccess {
  readonly env: Readonly<Record<string, string>>;
  /** Settings for `git -c`; no secrets. */
  readonly settings: readonly string[];
}

/** Git runs this program for the login, which is in the environment because argv and files would show it. */
const ASKPASS = `#!/bin/sh
case "$1" in
Username*) printf '%s\\n' "$CASTLE_GIT_USERNAME" ;;
*) printf '%s\\n' "$CASTLE_GIT_PASSWORD" ;;
esac
`;

/** Calls the action with what Git needs to use the credentials; the files for it exist only meanwhile, mode 0600. */
export async function withCredentials<T>(
  credentials: GitCredentials | undefined,
  folder: string,
  action: (access: GitAccess) => Promise<T>,
): Promise<T> {
  if (credentials === undefined) return action({ env: {}, settings: [] });
  return withTemporaryFolder(join(folder, "access-"), async (work) =>
    action(await prepare(credentials, work)),
  );
}

async function prepare(credentials: GitCredentials, work: string): Promise<GitAccess> {
  switch (credentials.kind) {
    case "password": {
      const askpass = join(work, "askpass");
      await writeFile(askpass, ASKPASS, { mode: 0o700 });
      return {
        env: {
          GIT_ASKPASS: askpass,
          CASTLE_GIT_USERNAME: credentials.username,
          CASTLE_GIT_PASSWORD: credentials.password.reveal(),
        },
        // The user's credential helpers would take precedence, or store castle's token.
        settings: ["credential.helper=", ...(await trust(credentials.authority, work))],
      };
    }
    case "authority":
      return { env: {}, settings: await trust(credentials.authority, work) };
    case "deploy-key": {
      const [key, known] = [join(work, "key"), join(work, "known_hosts")];
      const text = credentials.privateKey.reveal();
      // ssh rejects a key without a final line feed.
      await writeFile(key, text.endsWith("\n") ? text : `${text}\n`, { mode: 0o600 });
      await writeFile(known, `${credentials.knownHosts.trimEnd()}\n`, { mode: 0o600 });
      return {
        env: { GIT_SSH_COMMAND: sshCommand(key, known), GIT_SSH_VARIANT: "ssh" },
        settings: [],
      };
    }
    default:
      return credentials satisfies never;
  }
}

async function trust(authority: string | undefined, work: string): Promise<readonly string[]> {
  if (authority === undefined) return [];
  const file = join(work, "authority.pem");
  await writeFile(file, authority);
  return [`http.sslCAInfo=${file}`];
}

function sshCommand(key: string, knownHosts: string): string {
  const options = [
    "BatchMode=yes",
    "ConnectTimeout=10",
    "GlobalKnownHostsFile=/dev/null",
    "IdentitiesOnly=yes",
    "IdentityAgent=none",
    "ServerAliveInterval=10",
    "StrictHostKeyChecking=yes",
    `UserKnownHostsFile=${knownHosts}`,
  ];
  const words = ["ssh", "-F", "/dev/null", "-i", key, ...options.flatMap((option) => ["-o", option])];
  return words.map(quoteAlways).join(" ");
}
