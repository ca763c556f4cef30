import { once } from "node:events";
import { chmod, rm } from "node:fs/promises";
import { type IncomingMessage, type Server, createServer } from "node:http";
import { text } from "node:stream/consumers";
import {
  type Operation,
  type OperationResponse,
  type OperationRequest,
  operationShapes,
} from "./control-protocol.ts";
import { serializeError } from "./serialized-error.ts";

/** An operation whose answer has no fields returns nothing. */
type Answer<O extends Operation> =
  OperationResponse<O> extends Record<string, never> ? void : OperationResponse<O>;

export type ControlHandlers = {
  readonly [O in Operation]: (request: OperationRequest<O>) => Promise<Answer<O>>;
};

/** Serves the lab's operations on a unix socket that only root may open. */
export async function serveControl(socket: string, handlers: ControlHandlers): Promise<Server> {
  await rm(socket, { force: true });
  const server = createServer((request, response) => {
    void handle(request, handlers).then(({ status, answer }) =>
      response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(answer)),
    );
  });
  await once(server.listen(socket), "listening");
  await chmod(socket, 0o600);
  return server;
}

async function handle(
  request: IncomingMessage,
  handlers: ControlHandlers,
): Promise<{ status: number; answer: unknown }> {
  try {
    const name = request.url?.slice(1) ?? "";
    if (!isOperation(name))
      return { status: 404, answer: { code: "lab/refused", message: `no operation ${name}` } };
    return { status: 200, answer: (await dispatch(name, JSON.parse(await text(request)), handlers)) ?? {} };
  } catch (error) {
    return { status: 400, answer: serializeError(error, "lab/refused") };
  }
}

function dispatch<O extends Operation>(operation: O, body: unknown, handlers: ControlHandlers) {
  const request = operationShapes[operation].request.parse(body);
  return handlers[operation](request);
}

function isOperation(name: string): name is Operation {
  return Object.hasOwn(operationShapes, name);
}
