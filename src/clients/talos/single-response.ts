import { CastleError } from "../../support/errors/castle-error.ts";
import type { NodeResponses, NodeResponse } from "./calls.ts";
import type { TalosClient } from "./client.ts";

/**
 * The response of a call's one node.
 * @throws CastleError talos/malformed, talos/call-failed when the node behind the dialed one failed
 */
export function singleResponse<Answer extends NodeResponse>(
  client: TalosClient,
  call: string,
  { messages }: NodeResponses<Answer>,
): Answer {
  const [answer] = messages;
  if (answer === undefined) {
    throw new CastleError("talos/malformed", {
      message: `${client.name} responded to ${call} with an empty list`,
    });
  }
  const error = answer.metadata?.error ?? "";
  if (error !== "") {
    const who = answer.metadata?.hostname === "" ? client.name : (answer.metadata?.hostname ?? client.name);
    throw new CastleError("talos/call-failed", { message: `${who} responded to ${call} with: ${error}` });
  }
  return answer;
}
