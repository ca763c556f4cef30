import { posix } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { NodeResponses, NodeResponse } from "./calls.ts";
import type { CallSettings, TalosClient } from "./client.ts";
import type { Method } from "./schema.ts";

/** Makes a call, and returns the response of its one node. @throws CastleError talos/… */
export async function callNode<Request extends object, Answer extends NodeResponse>(
  client: TalosClient,
  method: Method<Request, NodeResponses<Answer>>,
  request: Request,
  settings: CallSettings,
): Promise<Answer> {
  return singleResponse(client, posix.basename(method.path), await client.call(method, request, settings));
}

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
