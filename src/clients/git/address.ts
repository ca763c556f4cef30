/** ssh://[USER@]HOST[:PORT]/PATH or [USER@]HOST:PATH */
const SSH_ADDRESS =
  /^(?:ssh:\/\/(?:[^@/]+@)?(?<host>[^:/]+)(?::(?<port>\d+))?\/|(?:[^@/]+@)?(?<short>[^:/]+):(?!\/\/))/;

export function isSshAddress(url: string): boolean {
  return SSH_ADDRESS.test(url);
}

/** The SSH server of a repository, as arguments for ssh. */
export function sshServer(url: string): { readonly host: string; readonly port: string | undefined } {
  const { host, port, short } = SSH_ADDRESS.exec(url)?.groups ?? {};
  return { host: host ?? short ?? "", port: port === "22" ? undefined : port };
}

/** git@host:path as ssh://git@host/path, the only form that Flux reads; any other address as it is. */
export function withScheme(url: string): string {
  return url.replace(/^((?:[^@/]+@)?[^:/]+):(?!\/\/)\/?/, "ssh://$1/");
}

export function normalizeAddress(url: string): string {
  const scp = /^(?:[^@/]+@)?([^:/]+):(?!\/\/)(.+)$/.exec(url);
  const plain = scp === null ? url.replace(/^[a-z+]+:\/\/(?:[^@/]*@)?/i, "") : `${scp[1]}/${scp[2]}`;
  return plain
    .replace(/:\d+\//, "/")
    .replace(/\/+$/, "")
    .replace(/\.git$/, "")
    .toLowerCase();
}
