import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { execa } from "execa";
import { z } from "zod";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { serverCertificate } from "../../src/lab/hypervisor/certificate.ts";
import { lanNamespace } from "../../src/lab/namespaces.ts";
import { CastleCommand } from "../e2e/castle-command.ts";
import { stopAfterFailure } from "../e2e/one-castle.ts";
import { runFailing, smallCastle } from "../e2e/platform-faults.ts";
import { canRunLab, part } from "../fixtures/parts.ts";

const NAME = "t-issued";
const PORT = 14_002;
const ACCOUNT = "kid-1";
const ACCOUNT_KEY = Buffer.from("the key that the authority gave out with it").toString("base64url");

const certsShape = z.object({
  own: z.array(z.object({ hosts: z.array(z.string()), state: z.string(), message: z.string().optional() })),
});

/** Authorities that are harder to deal with than a lab's own. */
describe.skipIf(!canRunLab)("a cluster's issuers", () => {
  let castle: CastleCommand;
  let strict: ChildProcess;

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    await castle.spec(smallCastle());
    await castle.run("up", "--install-tools");
  });
  afterAll(async () => {
    strict?.kill();
    await castle.remove();
  });
  stopAfterFailure();

  const stateOf = async (host: string) => {
    const { own } = z
      .object({ own: certsShape.shape.own })
      .parse(JSON.parse((await castle.try("certs", "-o", "json")).stdout));
    return own.find(({ hosts }) => hosts.includes(host));
  };

  async function order(host: string, issuer: string): Promise<void> {
    const certificate = {
      apiVersion: "cert-manager.io/v1",
      kind: "Certificate",
      metadata: { name: host, namespace: "default" },
      spec: { dnsNames: [host], secretName: host, issuerRef: { kind: "ClusterIssuer", name: issuer } },
    };
    await castle.kubectl("apply", "-f", await castle.file("certificate.json", certificate));
  }

  it("use an external account binding whose key is provided only once", async () => {
    const { certificate } = await serverCertificate(castle.folder, "IP:192.168.1.1");
    const tls = join(castle.folder, "tls.pem");
    const config = join(castle.folder, "strict.json");
    const settings = {
      listenAddress: `192.168.1.1:${PORT}`,
      managementListenAddress: `192.168.1.1:${PORT + 1}`,
      certificate: tls,
      privateKey: tls,
      httpPort: 80,
      externalAccountBindingRequired: true,
      externalAccountMACKeys: { [ACCOUNT]: ACCOUNT_KEY },
      profiles: { default: { description: "90 days", validityPeriod: 90 * 86_400 } },
    };
    await writeFile(config, JSON.stringify({ pebble: settings }));
    const program = [await part("pebble"), "-config", config, "-dnsserver", "192.168.1.1:53"];
    strict = spawn("nsenter", [`--net=/run/netns/${lanNamespace(NAME)}`, "--", ...program], {
      env: { PATH: process.env["PATH"], PEBBLE_VA_NOSLEEP: "1", PEBBLE_WFE_NONCEREJECT: "0" },
      stdio: "ignore",
    });
    await once(strict, "spawn");
    const issuer = `{ acme: "https://192.168.1.1:${PORT}/dir", ca: ${JSON.stringify(certificate)}, eab: ${ACCOUNT} }`;
    await castle.spec(smallCastle({ ingress: `{ tls: { issuers: { strict: ${issuer} } } }` }));
    expect(await runFailing(castle, 2, "up")).toMatchObject({
      code: "platform/issuer-secret-unknown",
      hint: expect.stringContaining("CASTLE_EAB_KEY_STRICT="),
    });
    castle.env["CASTLE_EAB_KEY_STRICT"] = ACCOUNT_KEY;
    await castle.run("up");
    delete castle.env["CASTLE_EAB_KEY_STRICT"];
    await castle.run("up");
    await order(`strict.${NAME}.lan`, "strict");
    await expect
      .poll(() => stateOf(`strict.${NAME}.lan`), { interval: 2_000, timeout: 90_000 })
      .toMatchObject({ state: "valid" });
  });

  it("wait for an unreachable CA, and continue automatically", async () => {
    const { stdout: pid } = await execa("pgrep", ["-f", `config ${castle.labs.lanRun}/.*pebble`]);
    process.kill(Number(pid), "SIGSTOP");
    try {
      await order(`late.${NAME}.lan`, "letsencrypt");
      // Longer than any request to it.
      await delay(90_000);
      expect(await stateOf(`late.${NAME}.lan`)).toMatchObject({ state: "pending" });
    } finally {
      process.kill(Number(pid), "SIGCONT");
    }
    await expect
      .poll(() => stateOf(`late.${NAME}.lan`), { interval: 2_000, timeout: 180_000 })
      .toMatchObject({ state: "valid" });
  });
});
