// Both sides of a peer connection without a network. Shared by the writer of the fixtures and by the test that replays them.

/** Larger than the first send window, so that it travels in fragments. */
export const LARGE_PAYLOAD = Uint8Array.from({ length: 100_000 }, (_, at) => at % 251)

/** A member with a fixed nonce, so that a recorded proof stays valid. */
export function member(number) {
  return {
    identity: () => ({
      clusterId: 'cluster',
      nodeId: `node-${number}`,
      incarnation: `incarnation-${number}`,
    }),
    address: `127.0.0.1:700${number}`,
    bootId: `boot-${number}`,
    credentials: { secret: 'the secret of this cluster' },
    random: { uint32: () => number },
    written: () => 42,
  }
}

/** A connection that gives each frame a writer of its own. `frames` returns all that were written. */
export function recordingConnection(ByteWriter) {
  const writers = []
  return {
    get writer() {
      writers.push(new ByteWriter())
      return writers.at(-1)
    },
    frames: () => writers.map((writer) => Buffer.from(writer.view())).filter(({ length }) => length > 0),
    start() {},
    established() {},
  }
}

/** The accepting side. It adds each message to `messages`, and answers a request with its payload. */
export function accept(InboundConnection, connection, messages = []) {
  const handler = {
    admit() {},
    pinged() {},
    message: (peer, group, payload) => messages.push({ ...peer, group, payload }),
    request: (_peer, _group, payload, answer) => answer(payload),
  }
  return new InboundConnection(connection, member(2), handler, 60_000)
}
