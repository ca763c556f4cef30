import { request } from "node:http";
import { text } from "node:stream/consumers";
import { CastleError } from "../../support/errors/castle-error.ts";
import {
  type Operation,
  type OperationResponse,
  type OperationRequest,
  operationShapes,
} from "./control-protocol.ts";
import { deserializeError } from "./serialized-error.ts";

export interface LabControl {
  /** @throws CastleError lab/not-running, or what the daemon refused with */
  call<O extends Operation>(operation: O, request: OperationRequest<O>): Promise<OperationResponse<O>>;
}

export interface LabControlOptions {
  readonly lab: string;
  readonly socket: string;
  /** Milliseconds for one call; 120 000 by default (stopping five machines takes long on a loaded host). */
  readonly timeout?: number;
}

/** Talks to the daemon of a lab that is up. */
export function labControl({ lab, socket, timeout = 120_000 }: LabControlOptions): LabControl {
  return {
    call: async (operation, body) => {
      const { status, content } = await post({ lab, socket, timeout }, `/${operation}`, JSON.stringify(body));
      const answer: unknown = JSON.parse(content);
      if (status === 200) return operationShapes[operation].answer.parse(answer);
      if (status !== 404) throw deserializeError(answer, "lab/refused");
      // `ensureLab` replaces a daemon of another build. Only commands that leave the daemon alone get here.
      throw new CastleError("lab/refused", {
        message: `The daemon of lab ${lab} was started by another build of castle, which does not support the operation ${operation}`,
        hint: "castle up starts a new daemon; the machines keep running",
      });
    },
  };
}

function post(
  { lab, socket, timeout }: Required<LabControlOptions>,
  path: string,
  body: string,
): Promise<{ status: number; content: string }> {
  return new Promise((resolve, reject) => {
    const call = request({
      socketPath: socket,
      // The daemon closes idle connections after 5 s, which a busy client would not notice.
      agent: false,
      path,
      method: "POST",
      headers: { "content-type": "application/json", "content-length": Buffer.byteLength(body) },
      signal: AbortSignal.timeout(timeout),
    });
    call.on("response", (response) => {
      text(response).then((content) => resolve({ status: response.statusCode ?? 0, content }), reject);
    });
    call.on("error", (cause) => {
      reject(
        new CastleError("lab/not-running", {
          message: `The lab ${lab} does not respond: ${cause.message}`,
          hint: `castle lab up ${lab}`,
          cause,
        }),
      );
    });
    call.end(body);
  });
}
