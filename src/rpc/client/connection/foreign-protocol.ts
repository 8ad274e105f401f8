import type { FenbuError } from '../../../platform/base/index.ts'
import type { Address } from '../../../platform/host/index.ts'
import type { Instance } from '../../../registry/index.ts'
import type { Metadata } from '../../core/index.ts'
import type { ServiceOptions } from '../options.ts'
import type { DefinedMethod } from './channel-call.ts'

/** The client side of another unary protocol, such as Dubbo's. It replaces the codec and the connections of a client. */
export interface ForeignProtocol {
  /** Encodes the arguments, once for all attempts. Throws a `FenbuError`. */
  encode(service: string, method: string, args: readonly unknown[]): Uint8Array
  /** Translates the options of a service, such as the version. */
  serviceOptions?(options: ServiceOptions): ServiceOptions
  /** Reads the lane that a call's metadata asks for in the protocol's own keys. The option `tag` takes precedence. */
  laneOf?(metadata: Metadata): { readonly tag: string | undefined; readonly tagRequired: boolean }
  /** Starts to connect. It reports no event synchronously. */
  connect(peer: LinkPeer, events: LinkEvents, maxFrameBytes: number): Link
}

export interface LinkPeer extends Address {
  /** The name that has resolved to `host`, for a protocol that sends one. */
  readonly hostName?: string | undefined
  /** The latest instance of each service at this address, by `JSON.stringify([service, group, version])`. */
  readonly listed: ReadonlyMap<string, Instance>
}

/** One connection in a foreign protocol. */
export interface Link {
  /**
   * True if a further request would only wait in the link. Calls then wait in the channel's queue, from where they can move
   * to another instance. It is asked again after each reply, and after `drained`.
   */
  readonly isFull: boolean
  /** The peer's limit on concurrent requests, if the protocol announces one. */
  readonly requestsMax?: number
  /** Sends a request, and returns a function that cancels it. Never replies synchronously. Throws a `FenbuError`. */
  send(request: LinkRequest, reply: LinkReply): () => void
  /** Sends a heartbeat, whose reply the link reports as `received`. */
  ping(): void
  /** Closes at once. Later events and replies are ignored. */
  close(): void
}

export interface LinkEvents {
  ready(): void
  /** The peer has sent something. */
  received(): void
  /** The link is no longer full. */
  drained(): void
  /** The peer is about to stop, and finishes only the requests in flight. */
  goAway(): void
  closed(cause: Error): void
}

export interface LinkRequest {
  readonly method: DefinedMethod
  /** The result of `encode`. */
  readonly args: Uint8Array
  readonly metadata: Metadata
  readonly timeoutMs: number
}

/** Receives the progress and the end of one request. Only the first end counts. */
export interface LinkReply {
  /** The request waits for a socket of its own, and nothing of it is written until `connected`. Cancelling it is final. */
  connecting(): void
  connected(): void
  answered(value: unknown): void
  /** The request failed, and is not retried. `evidenceOf` decides by the code whether it counts against the instance. */
  failed(error: FenbuError): void
  /** The peer did not run the request, so another instance may. */
  refused(error: FenbuError): void
  /** The request was cut off, and may have run. */
  lost(error: FenbuError): void
}
