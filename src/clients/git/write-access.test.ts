import { expect, it } from "vitest";
import { toRemoteError } from "./failure.ts";
import { parsePushResult } from "./push-result.ts";

const failed = (stderr: string) => ({ exitCode: 128, late: false, stdout: Buffer.alloc(0), stderr });

const RIGHTS = "\nPlease make sure you have the correct access rights\nand the repository exists.\n";
const UNREAD = `fatal: Could not read from remote repository.\n${RIGHTS}`;
const FRAME = "remote: \nremote: ========================================================================\n";
it.each([
  [
    "git@github.com:me/k8s.git",
    `ERROR: The key you are authenticating with has been marked as read only.\n${UNREAD}`,
    /marked as read only/,
    /add it again with Allow write access/,
  ],
  [
    "git@github.com:me/k8s.git",
    `ERROR: Permission to me/k8s.git denied to deploy key\n${UNREAD}`,
    /denied to deploy key/,
    /Allow write access/,
  ],
  [
    "https://github.com/me/k8s.git",
    "remote: Write access to repository not granted.\nfatal: unable to access 'https://github.com/me/k8s.git/': The requested URL returned error: 403",
    /Write access to repository not granted/,
    /Contents: Read and write/,
  ],
  [
    "git@gitlab.com:me/k8s.git",
    `${FRAME}remote: \nremote: ERROR: This deploy key does not have write access to this project.\nremote: \n${FRAME}remote: \n${UNREAD}`,
    /This deploy key does not have write access to this project/,
    /Grant write permissions/,
  ],
  [
    "ssh://git@codeberg.org/me/k8s.git",
    `Forgejo: Deploy Key: 7:castle is not authorized to write to me/k8s.\n${UNREAD}`,
    /not authorized to write to me\/k8s/,
    /Enable write access/,
  ],
  [
    "git@bitbucket.org:me/k8s.git",
    `repository access denied. access via a deployment key is read-only.\n${UNREAD}`,
    /deployment key is read-only/,
    /an account with write access/,
  ],
])("read-only credentials for %s are reported with a fix", (url, stderr, reason, hint) => {
  const failure = toRemoteError({ url, branch: "main" }, failed(stderr));
  expect(failure).toMatchObject({
    code: "gitops/credentials",
    message: expect.stringMatching(reason),
    hint: expect.stringMatching(hint),
  });
  expect(failure.message).toContain("is read-only for these credentials");
  expect(failure.message).not.toMatch(/====|correct access rights/);
});

it("the error keeps the line with the reason, regardless of how much output follows", () => {
  const noise = Array.from({ length: 20 }, (_, line) => `remote: see the handbook, page ${line}`).join("\n");
  const { message } = toRemoteError(
    { url: "git@git.lan:x.git", branch: "main" },
    failed(`remote: this key does not have write access here\n${noise}`),
  );
  expect(message).toContain("does not have write access here");
  expect(message.split("\n").length).toBeLessThan(10);
});

/** Of a push that a hook of the host refuses. */
const parseRefusal = (stderr: string) =>
  parsePushResult(
    { url: "git@gitlab.com:me/k8s.git", branch: "main" },
    {
      exitCode: 1,
      late: false,
      stdout: Buffer.from("To x\n!\tHEAD:refs/heads/main\t[remote rejected] (pre-receive hook declined)\n"),
      stderr: `remote: GitLab: ${stderr}\n`,
    },
  );

it("a denied push is a credentials error, unless only the branch is protected", () => {
  expect(() => parseRefusal("You are not allowed to push code to this project.")).toThrow(
    /read-only for these credentials/,
  );
  expect(
    parseRefusal("You are not allowed to push code to protected branches on this project."),
  ).toMatchObject({
    kind: "declined",
  });
});
