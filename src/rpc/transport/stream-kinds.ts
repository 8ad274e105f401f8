// What differs between the kinds of stream that application code hands to a call: how each reports an error, and how it
// is stopped while a read is pending. Kinds are recognised by their members, because libraries bring their own classes.

import { Readable } from 'node:stream'
import type { FenbuError, Outcome } from '../../platform/base/index.ts'
import { rpcError } from '../core/shared.ts'

interface NodeStream {
  on(event: 'error', listener: (error: unknown) => void): unknown
  destroy(): unknown
}

/** The depth to which `forStreamsIn` searches, and the number of members that it reads. */
const SEARCH_DEPTH_MAX = 4
const SEARCH_MEMBERS_MAX = 10_000

export function ignore(): void {}

/** Takes over the failures that a source raises without being read, which would otherwise end the process. */
export function watchFailure(source: object, failed: (error: unknown) => void): void {
  if (isNodeStream(source)) source.on('error', failed)
  // Another call, which is also a promise. Its iterator reports the failure.
  else if (source instanceof Promise) source.catch(ignore)
}

/** Starts reading. The iterator of a web stream would queue its `return` behind a pending read, so a reader is used. */
export function iteratorOf(source: AsyncIterable<unknown>): AsyncIterator<unknown> {
  if (!isWebStream(source)) return source[Symbol.asyncIterator]()
  const reader = source.getReader()
  return {
    next: () => reader.read() as Promise<IteratorResult<unknown>>,
    // The lock is kept, so that a later reader fails instead of finding an empty stream.
    return: () => reader.cancel().then(() => ({ done: true, value: undefined })),
  }
}

/**
 * Destroys a Node stream, whose iterator does that only after a pending read and not at all before the first. A request
 * that an HTTP server received is left to that server: destroying it would close the socket before the response.
 */
export function destroyNodeStream(source: object): void {
  if (!isNodeStream(source)) return
  const isServerRequest = 'httpVersion' in source && 'method' in source && typeof source.method === 'string'
  if (!isServerRequest) source.destroy()
}

/** True for a source that continues where its last reader stopped. Any other iterable starts again for each reader. */
export function isReadOnce(source: object): boolean {
  return hasMethod(source, 'next') || isNodeStream(source) || isWebStream(source) || source instanceof Promise
}

/** True for a Node or web stream that has given data to a reader. A generator does not reveal whether it has started. */
export function isDisturbed(source: object): boolean {
  if (isNodeStream(source)) return Reflect.get(source, 'readableDidRead') === true
  return isWebStream(source) && Readable.isDisturbed(source as never)
}

/** The error for a second reader, which would otherwise miss messages without noticing. */
export function alreadyRead(outcome: Outcome = 'unknown'): FenbuError {
  const message =
    'this stream has already been read; it can be read or sent only once. To send what is left of it, wrap it in a generator: (async function* () { yield* stream })()'
  return rpcError('RPC_CANCELLED', message, { outcome })
}

/** Destroys the Node and web streams within arguments or a result that will not be sent. Never throws. */
export function destroyStreamsIn(value: unknown): void {
  forStreamsIn(value, (stream) => {
    if (isWebStream(stream)) iteratorOf(stream).return!().catch(ignore)
    else {
      watchFailure(stream, ignore)
      destroyNodeStream(stream)
    }
  })
}

/** Returns the Node and web streams within arguments, and keeps their errors from ending the process. Never throws. */
export function watchStreamsIn(value: unknown): object[] {
  const streams: object[] = []
  forStreamsIn(value, (stream) => {
    streams.push(stream)
    watchFailure(stream, ignore)
  })
  return streams
}

function forStreamsIn(value: unknown, found: (stream: object) => void): void {
  let membersLeft = SEARCH_MEMBERS_MAX
  const search = (member: unknown, depth: number): void => {
    if (membersLeft-- <= 0 || typeof member !== 'object' || member === null) return
    try {
      if (isWebStream(member) || isNodeStream(member)) found(member)
      else if (depth < SEARCH_DEPTH_MAX && isContainer(member))
        for (const inner of Object.values(member)) search(inner, depth + 1)
    } catch {
      // A getter of the application threw, or the stream is locked. The call has its own error.
    }
  }
  search(value, 0)
}

/** Instances of classes are not searched: they may refer to streams that they still need, such as a socket. */
function isContainer(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  return Array.isArray(value) || prototype === Object.prototype || prototype === null
}

function isNodeStream(value: object): value is NodeStream {
  return Symbol.asyncIterator in value && hasMethod(value, 'on') && hasMethod(value, 'destroy')
}

function isWebStream(value: object): value is ReadableStream<unknown> & AsyncIterable<unknown> {
  return hasMethod(value, 'getReader')
}

function hasMethod(value: object, name: string): boolean {
  return name in value && typeof Reflect.get(value, name) === 'function'
}
