import { expect, it } from "vitest";
import { type CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { waitForStatus } from "./cluster.ts";
import { cutHolder } from "./failover.ts";

/** One power cut for each of these holders of the VIP. `npm run bench -- failover` measures how long the API is away. */
export function testFailover(getCastle: () => CastleCommand, holders: readonly string[]): void {
  it.each(holders)(
    "responds on the LAN again after the VIP's %s holder loses power, and the node rejoins",
    async () => {
      const castle = getCastle();
      const { holder, summary } = await cutHolder(castle, 12_000);
      expect(summary.answers.length).toBeGreaterThan(100);
      // A warden waits for 0.8 s and a request for 1 s, so the answers pause even when no request is lost.
      expect(summary.gap).toBeGreaterThan(500);
      const { nodes } = await waitForStatus(
        castle,
        ({ nodes: all, vip }) =>
          all.find(({ name }) => name === holder)?.machine === "stopped" &&
          vip.holder !== undefined &&
          vip.holder !== holder,
        `without ${holder}, whose VIP another holds`,
      );
      expect((await castle.try("kubectl", "--", "get", "--raw", "/readyz")).exitCode).toBe(0);
      // Talos alone moves the VIP too, but only after a minute.
      const survivors = nodes.filter(({ name, role }) => role === "controlplane" && name !== holder);
      const readLog = ({ name }: { name: string }) =>
        castle.try("kubectl", "--", "-n", "kube-system", "logs", `vip-warden-${name}`);
      const readLogs = async () =>
        (await Promise.all(survivors.map(readLog))).map(({ stdout }) => stdout).join("\n");
      // A kubelet registers a static pod up to a minute after it has started it.
      await expect
        .poll(readLogs, EVENTUALLY)
        .toContain(`"msg":"took the VIP from its holder","holder":"${holder}"`);
      await castle.run("lab", "power", "on", holder);
      await waitForStatus(castle, ({ healthy }) => healthy, "healthy with its lost node back");
      const { diagnoses } = JSON.parse((await castle.try("doctor", "-o", "json")).stdout);
      expect(diagnoses).not.toContainEqual(expect.objectContaining({ disease: "stale-neighbour" }));
    },
  );
}
