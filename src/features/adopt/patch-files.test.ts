// oxlint-disable no-template-curly-in-string -- placeholders are the subject
import { createHash } from "node:crypto";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { fakeTerminal } from "../../../test/fixtures/cli-context.ts";
import { parseWithFiles } from "../../cluster/config/referenced-files.ts";
import { compareConfigs } from "../../cluster/node/config-diff.ts";
import type { MachinePatch } from "../../spec/castle.ts";
import { listFileBytes } from "../../spec/values.ts";
import type { Secret } from "../../support/secret.ts";
import { listPatchValues } from "../../clients/talos/rejections.ts";
import { parseDraft } from "./draft.ts";
import { writePatchFile } from "./patch-files.ts";

const SPEC = 'castle: home\nhypervisor: lab\ntalos: { patches: ["@p/all.yaml"] }';

/** Also checks that castle reads the same patch from the files. */
function write(patch: MachinePatch) {
  const target = { folder: "p", files: new Map<string, string>(), values: new Map<string, Secret>() };
  writePatchFile(target, "all", [{ header: {}, path: [], value: patch }]);
  const castle = parseDraft(SPEC, { ...target, references: [] });
  expect(castle.talos.patches.map(({ content }) => content)).toEqual([patch]);
  const secrets = [...target.values.values()].map((value) => value.reveal());
  return { ...target, castle, secrets, text: [...target.files.values()].join("\n") };
}

/** One input a line, in which ¶ is a line break. */
const lines = (text: string) =>
  text
    .trim()
    .split(/\n */)
    .map((line) => line.replaceAll("¶", "\n"));
const file = (content: string, path = "/var/a.conf") => ({ machine: { files: [{ path, content }] } });
const manifest = (contents: string) => ({ cluster: { inlineManifests: [{ name: "app", contents }] } });
const configMap = (text: string) =>
  manifest(`kind: ConfigMap\ndata:\n  a.conf: |\n${text.replaceAll(/^/gm, "    ")}\n`);
const toPatch = (line: string): MachinePatch =>
  parse(`{ ${line.replace(/^(\w+Config),/, "apiVersion: v1alpha1, kind: $1,")} }`);
const generate = (seed: number) => createHash("sha256").update(String(seed)).digest();

// "sesame" looks like any word, so only its place gives it away.
test.each(
  lines(String.raw`
  run --token sesame --name kept
  run --token=sesame kept
  run --api-key 'open sesame' kept
  run --password \¶  sesame kept
  run --password "a\" sesame" kept
  sh -c "run --auth-key sesame" kept
  export DB_PASS="open sesame"; kept
  PGPASSWORD=sesame¶psql kept
  curl -fsSu me:sesame https://kept.example
  curl -H "Authorization: Bearer sesame" kept
  curl -H 'X-Api-Key:sesame' kept
  curl -d "{\"password\":\"sesame\"}" kept
  mysql -psesame kept
  redis-cli -h kept -a sesame
  ipmitool -H kept -P sesame
  echo sesame | docker login --password-stdin kept
  echo sesame > /var/kept/token
  cat > /var/kept.key <<END¶sesame¶END
  kubectl create secret generic kept --from-literal=a=sesame
  helm install kept --set admin.password=sesame
  cloudflared service install sesame # kept
  iscsiadm -T kept -n node.session.auth.password -v sesame
  mount -o username=kept,password=sesame //nas/a /mnt
  url = postgres://me:se/s@sesame@kept/db
  url = https://sesame@kept.example
  url = https://kept.example/a?v=1&x=sesame
  kept = https://hooks.slack.com/services/A/B/sesame
  db = me:sesame@tcp(kept)/a
  db = "Server=kept;Pwd=sesame;"
  [kept]¶password = open sesame
  [kept]¶token = """¶sesame¶"""
  [kept]¶tokens = [¶ "a",¶ "sesame"¶]
  [kept]¶args = ["--token", "sesame"]
  [registry."kept".auth]¶  who = "sesame"
  {"AccountTag":"kept","TunnelSecret":"sesame"}
  {"auths":{"kept":{"auth":"sesame"}}}
  <kept><ApiKey>sesame</ApiKey></kept>
  MONITOR ups@kept 1 me sesame secondary
  MONITOR ups@kept 1 me "open sesame" secondary
  [Peer]¶PresharedKey = sesame¶Endpoint = kept:51820
  router bgp 64512¶ neighbor kept password sesame
  protocol bgp kept { password "sesame"; }
  kept {¶  auth_pass sesame¶}
  node.session.auth.password_in = sesame¶node.startup = kept
  machine kept login me password sesame
  rocommunity sesame¶syslocation kept
  requirepass sesame¶bind kept
  kept¶-----BEGIN EC PRIVATE KEY-----¶sesame¶-----END EC PRIVATE KEY-----
  kept tskey-auth-sesame
  kept $apr1$sesame$sesame
  kept admin sesame42
  MODE=kept¶CLOUD=open-sesame
  login me sesame¶host kept
  define('DB_PASSWORD', 'sesame'); kept
  proxy_set_header X-Api-Key sesame; kept
  radius-server host kept key sesame-1
  BASIC_USER=me:sesame¶CHAT_WEBHOOK=https://a.example/sesame¶kept
  PASSWORD_OPERATOR=sesame¶kept
  kept -t sesame
  # token = sesame¶a = kept
  a: kept¶password: !sesame
`),
)("encrypts only the credential in the text %j", (content) => {
  const escaped = manifest(JSON.stringify({ data: { "a.conf": content } }));
  for (const patch of [
    file(content),
    file(`${content}\n`.replaceAll("\n", "\r\n")),
    configMap(content),
    escaped,
  ]) {
    const { text } = write(patch);
    expect(text).not.toContain("sesame");
    expect(text).toContain("kept");
  }
});

test.each(
  lines(`
  data: { name: sesame }¶kind: Secret¶metadata: { name: kept }
  kind: List¶items: [{ kind: Secret, stringData: { kept: 'it''s sesame' } }]
  kind: Secret¶stringData:¶  kept: >-¶    open¶    sesame
  kind: Secret¶a: &a sesame¶data: { kept: *a }
  a: kept¶---¶kind: Secret¶data: { a: sesame
  a: kept¶---¶# kind: Secret¶# data:¶#   a: sesame
  a: kept # password: sesame
  env: [{ value: sesame, name: API_TOKEN }, { name: A, value: kept }]
  env:¶# - name: API_TOKEN¶#   value: sesame¶- name: kept
  command: [kept, --token]¶args: [open sesame]
  args: [kept, -p, sesame]
  args: [kept, "--password=open sesame"]
  httpHeaders: [{ name: kept, value: sesame }]
  values: { auth: { users: { me: sesame }, existingSecret: kept } }
  valuesContent: |¶  a: kept¶  tls:¶    key: sesame
  passwords: { name: sesame }¶auth: { database: kept }
  kind: Secret¶stringData: { a: sesame-1 }¶---¶args: [kept, sesame-1]
  kind: BGPPeer¶spec: { password: sesame, peerAddress: kept }
`),
)("encrypts only the credential in the manifest %j", (contents) => {
  const document = { ...toPatch("KubeInlineManifestConfig, name: app"), manifest: contents };
  for (const { text, files } of [manifest(contents), document].map(write)) {
    expect(text).not.toContain("sesame");
    expect(files.get("p/manifests/app.yaml")).toContain("kept");
  }
});

test.each(
  lines(`
  machine: { token: sesame, ca: { key: sesame }, env: { https_proxy: "http://a:sesame@b", WHAT: open-sesame } }
  machine: { install: { extraKernelArgs: ["siderolink.api=https://a?jointoken=sesame", talos.config.oauth.client_secret=sesame, talos.environment=TOKEN=sesame] } }
  machine: { registries: { config: { a: { auth: { username: sesame, password: sesame } } } } }
  machine: { files: [{ path: /var/a, content: sesame }, { path: /var/chap-secrets, content: "me * sesame *" }] }
  cluster: { secretboxEncryptionSecret: sesame, extraManifestHeaders: { X-Name: sesame } }
  ContainerConfig, name: a, args: [--token, sesame], environment: [A_KEY=sesame]
  CRIBaseRuntimeSpecConfig, overrides: { process: { env: [TOKEN=sesame] } }
  CRICustomizationConfig, name: a, content: password = "sesame"
  DiscoveryIdentityConfig, clusterSecret: sesame
  EnvironmentConfig, variables: { A_PW: sesame }
  EtcFileConfig, name: a/passwd, contents: "me:sesame"
  ExtensionServiceConfig, name: a, environment: [TS_AUTHKEY=sesame, TS_EXTRA_ARGS=--authkey sesame], configFiles: [{ mountPath: /a.key, content: open sesame }]
  HCloudVIPConfig, name: a, apiToken: sesame
  KmsgLogConfig, name: a, url: "tcp://a?b=sesame"
  KubeAggregatorCAConfig, issuingCA: { key: sesame }
  KubeAPIServerCAConfig, issuingCA: { key: sesame }
  KubeAPIServerConfig, env: { SECRET: sesame }, extraArgs: { client-secret: [sesame] }
  KubeCredentialProviderConfig, configuration: { providers: [{ env: [{ name: AWS_SECRET_ACCESS_KEY, value: sesame }] }] }
  KubeEtcdEncryptionConfig, config: { resources: [{ providers: [{ secretbox: { keys: [{ name: a, secret: sesame }] } }] }] }
  KubeExternalManifestConfig, name: a, headers: { A: sesame }
  KubeFlannelCNIConfig, backendExtraConfig: { PSK: sesame }
  KubeServiceAccountConfig, issuer: { privateKey: sesame }
  KubeStaticPodConfig, name: a, pod: { spec: { containers: [{ args: [--token, sesame] }] } }
  RegistryAuthConfig, name: a, password: /var/sesame, auth: sesame, identityToken: sesame
  RegistryTLSConfig, name: a, clientIdentity: { key: sesame }
  SideroLinkConfig, apiUrl: "https://a?jointoken=sesame", uniqueToken: sesame
  UserVolumeConfig, name: a, encryption: { keys: [{ slot: 0, static: { passphrase: $SESAME } }] }
  WireguardConfig, name: a, privateKey: sesame, peers: [{ presharedKey: sesame }]
`),
)("encrypts the credentials of %s", (line) => {
  expect(write(toPatch(line)).text).not.toMatch(/sesame/i);
});

test.each(["hex", "base64", "base64url"] as const)(
  "encrypts generated keys in %s under any name",
  (encoding) => {
    const keys = Array.from({ length: 200 }, (_, seed) => generate(seed).toString(encoding));
    expect(write(file(keys.map((key) => `site = ${key}\n`).join(""))).secrets).toEqual(keys);
  },
);

test.each([
  ...lines(`
    [plugins."io.containerd.cri.v1.images"]¶  discard_unpacked_layers = false¶  snapshotter = "overlayfs"
    [ NFSMount_Global_Options ]¶nfsvers=4.2¶hard=True¶rsize=1048576
    #!/bin/sh¶mkdir -p out¶run --token "\${TOKEN}" --key-file /etc/a.key $\${A} \${secret:x}¶ethtool -K enp0s31f6 tso off
    curl -H "Authorization: Bearer $TOKEN" https://auth.example:8443/a?ref=main
    InitiatorName=iqn.2017-11.dev.talos:0a1b2c3d4e5f
    SHUTDOWNCMD "/sbin/poweroff"¶MINSUPPLIES 1
    [Peer]¶PublicKey = ${generate(0).toString("base64")}¶AllowedIPs = fd00::/8
    proxy_set_header Host $host;¶mount -t cgroup2 none /a
    node.session.auth.authmethod = CHAP
    @daily run
  `).map((content) => file(content)),
  ...lines(`
    tolerations: [{ key: spare }]¶topologyKey: zone¶automountServiceAccountToken: true
    env: [{ name: TOKEN, valueFrom: { secretKeyRef: { name: a, key: token } } }]¶args: [--token, $(TOKEN)]
    volumes: [{ secret: { secretName: a, defaultMode: 0400, items: [{ key: tls.key, path: a.key }] } }]
    image: a.example/external-secrets:v1@sha256:${generate(0).toString("hex")}
    rules: [{ resources: [secrets, tokenreviews], verbs: [get] }]¶roleRef: { name: "system:auth-delegator" }
  `).map(manifest),
  ...lines(`
    machine: { env: { TZ: Europe/Berlin, no_proxy: "localhost,10.0.0.0/8", GOGC: "50", LOG_DIR: "\${BASE}/log" } }
    machine: { sysctls: { kernel.keys.maxkeys: "2000" }, install: { diskSelector: { serial: S4EWNX0R123456A7B8 } } }
    cluster: { apiServer: { extraArgs: { oidc-issuer-url: "https://auth.example/a", authorization-mode: RBAC } } }
    ExtensionServiceConfig, name: tailscale, environment: [TS_ROUTES=10.0.0.0/24, TS_AUTH_ONCE=true, TS_HOSTNAME=oak-1]
  `).map(toPatch),
])("leaves ordinary settings readable: %j", (patch) => {
  expect(write(patch).secrets).toEqual([]);
});

test("reproduces any text", () => {
  const pieces = [
    "$",
    "${A}",
    "${secret:a}",
    "token",
    "=",
    ": ",
    " ",
    "\t",
    "\n",
    "\r\n",
    '"',
    "'",
    "\\",
    "#",
    "- ",
    "|",
    "x",
    "😀",
    "{",
    "}",
    "*a",
    "&a ",
    "---",
  ];
  fc.assert(
    fc.property(fc.string({ unit: fc.constantFrom(...pieces), maxLength: 20, size: "max" }), (text) => {
      const { secrets } = write({ ...manifest(text), machine: { ...file(text).machine, env: { TZ: text } } });
      expect(secrets.filter((secret) => !text.includes(secret))).toEqual([]);
    }),
  );
});

test("reads manifests from disk as they were, and lists their files for backups", async () => {
  const texts = ["a: 1", "a: 2\n\n", "a: 1\r\nb: 2\r\n", "\uFEFFa: \uFFFD\n", "a: ENC[AES256_GCM,data:x]\n"];
  const patch = { cluster: { inlineManifests: texts.map((contents) => ({ name: "../App", contents })) } };
  const cwd = await mkdtemp(join(tmpdir(), "castle-patches-"));
  onTestFinished(() => rm(cwd, { recursive: true }));
  for (const [name, text] of write(patch).files) {
    await mkdir(dirname(join(cwd, name)), { recursive: true });
    await writeFile(join(cwd, name), text);
  }
  const parsed = await parseWithFiles(fakeTerminal({ cwd }).context, { file: "castle.yaml", text: SPEC });
  expect(parsed).toMatchObject({ castle: { talos: { patches: [{ content: patch }] } } });
  expect("castle" in parsed && [...listFileBytes(parsed.castle).keys()]).toEqual([
    "p/all.yaml",
    "p/manifests/app.yaml",
    "p/manifests/app-2.yaml",
  ]);
});

test("a plan hides a setting of which only a part is encrypted", () => {
  const patch = { machine: { kubelet: { extraArgs: { a: "run -p sesame" } } } };
  const hidden = write(patch).castle.talos.patches.filter(({ encrypted }) => encrypted);
  const values = listPatchValues(hidden.map(({ content }) => content));
  expect(compareConfigs("machine: {}", JSON.stringify(patch), values)).toMatchObject([{ to: "(hidden)" }]);
});
