// A handler gets the output of the consumer's schema, which a deploy may change. The inbox needs the body as it was sent.

/** By the schema's output, and not by the context: a part of a body that is passed on with that context is another message. */
const readers = new WeakMap<object, () => unknown>()

/** Makes `sentBodyOf(output)` return the result of `read` until `handle` has settled. */
export async function withSentBody(
  output: unknown,
  read: () => unknown,
  handle: () => unknown,
): Promise<unknown> {
  if (typeof output !== 'object' || output === null) return handle()

  readers.set(output, read)
  try {
    return await handle()
  } finally {
    // An application that keeps the body must not retain the connection's buffer with it.
    readers.delete(output)
  }
}

/** The body from which a schema has made the message of a running handler. Any other message is returned as it is. */
export function sentBodyOf(message: unknown): unknown {
  const read = readers.get(message as object)
  return read ? read() : message
}
