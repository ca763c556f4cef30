import type { Socket } from "node:net";

/**
 * Pipes two connections into each other with backpressure. A half-close is forwarded, and an error on one side destroys
 * the other. Both sockets must have `allowHalfOpen`.
 */
export function splice(left: Socket, right: Socket): void {
  pipeOneWay(left, right);
  pipeOneWay(right, left);
}

function pipeOneWay(from: Socket, to: Socket): void {
  from.on("error", () => resetConnection(to));
  from.on("close", () => {
    if (!from.readableEnded || !from.writableFinished) resetConnection(to);
  });
  if (from.destroyed) resetConnection(to);
  else from.pipe(to);
}

/**
 * A reset tells the peer that data may be missing. Unix sockets have no reset, so their users must frame their data.
 */
function resetConnection(socket: Socket): void {
  if (socket.destroyed) return;
  if (socket.remotePort === undefined || "encrypted" in socket) socket.destroy();
  else socket.resetAndDestroy();
}
