import { expect, test } from "vitest";
import { fakeCastles } from "../../../test/fixtures/talos/fake-castle.ts";
import type { LabControl } from "../../lab/daemon/control-client.ts";
import { operationShapes } from "../../lab/daemon/control-protocol.ts";
import { tryPoll } from "../../support/poll.ts";
import { watchConsoles } from "./watch-consoles.ts";

const createCastle = fakeCastles();
const fatal = { state: "running", error: "panic: now" };

test.each([
  ["of a running node", [[fatal]]],
  ["of a node that stops", [[], [{ ...fatal, state: "stopped" }]]],
  ["but not one from an earlier boot", [[{ state: "stopped", error: "panic: earlier" }], [fatal]]],
  ["but not one of another cluster", [[{ ...fatal, vmid: 99_999, error: "panic: other" }, fatal]]],
])("a fatal error ends the wait and is quoted, %s", async (_, answers) => {
  const { run } = await createCastle(() => undefined);
  const node = { ...run.castle.nodes[0], host: "pve1", addresses: [] };
  const lab: LabControl = {
    call: async (operation) =>
      operationShapes[operation].answer.parse({
        machines: answers.shift()?.map((crash) => Object.assign({}, node, crash)),
      }),
  };
  const waiting = watchConsoles({ ...run, infrastructure: { ...run.infrastructure, lab } }, ({ signal }) =>
    tryPoll(async () => undefined, { interval: 100, timeout: Number.POSITIVE_INFINITY, signal }),
  );
  await expect(waiting).rejects.toMatchObject({
    code: "machine/crashed",
    message: `Talos failed on ${node.name}. Its console shows: panic: now`,
  });
});
