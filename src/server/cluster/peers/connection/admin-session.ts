// The connection of an admin client: the peer handshake without membership, then requests and answers.
import type { FenbuError, Random, Timer } from '../../../../platform/base/index.ts'
import {
  type AttemptOptions,
  type Connection,
  type ConnectionHandler,
  type DialWorld,
  dial,
  nodeDialWorld,
  nodeRandom,
  type PrefacedProtocol,
  parseAddress,
} from '../../../../platform/host/index.ts'
import { clusterError } from '../../errors.ts'
import { checkCredentials, type PeerCredentials } from './credentials.ts'
import { InboundConnection } from './inbound-connection.ts'
import { type LocalPeer, OutboundConnection } from './outbound-connection.ts'
import { peerProtocol } from './peer-frames.ts'
import { ADMIN_GROUP } from './peers.ts'

export interface AdminOptions {
  readonly credentials?: PeerCredentials
  /** Time limit for each response, and up to 10 s for connecting, in ms. Default 5,000. Adding a server may take much longer. */
  readonly timeoutMs?: number
  readonly world?: DialWorld & { readonly random: Random }
  /** Set if the session is opened by an attempt of a `ServerSelector`. */
  readonly attempt?: AttemptOptions
}

/** An authenticated connection to a server. */
export interface AdminSession {
  /** Rejects with the reason if the connection closes or the time limit passes. */
  request(payload: Uint8Array): Promise<Uint8Array>
  close(): void
}

/** The server's side of one session. */
export interface AdminHandler {
  /** Handles a request. `answer` copies its payload before it returns. */
  serve(payload: Uint8Array, answer: (payload: Uint8Array) => void): void
  closed(): void
}

/** Heartbeat interval. The server closes an idle connection, and a request can take minutes. */
const PING_MS = 500
const IDLE_TIMEOUT_MS = 30_000
const CONNECT_TIMEOUT_MS_MAX = 10_000

/**
 * Connects and authenticates. A `protocol` other than the peer protocol only adds its preface in front. Rejects with
 * `HOST_…` or `CLUSTER_…`.
 */
export async function openAdminSession(
  address: string,
  protocol: PrefacedProtocol,
  options: AdminOptions,
): Promise<AdminSession> {
  const { credentials = {}, timeoutMs = 5_000, world = { ...nodeDialWorld, random: nodeRandom } } = options
  const { tls } = checkCredentials(credentials)
  const dialling = {
    connectTimeoutMs: Math.min(timeoutMs, CONNECT_TIMEOUT_MS_MAX),
    ...options.attempt,
    ...(tls && { tls }),
  }
  const connection = await dial(parseAddress(address), protocol, dialling, world)
  options.attempt?.signal.addEventListener('abort', () => connection.destroy())
  const waiting = new Set<(reason: FenbuError) => void>()
  let closedBy: FenbuError | undefined
  let heartbeat: Timer | undefined
  let opened = (): void => undefined

  const inTime = <Value>(begin: (resolve: (value: Value) => void) => void): Promise<Value> =>
    new Promise((resolve, reject) => {
      if (closedBy) throw closedBy
      const timeout = world.unrefTimers.after(timeoutMs, () =>
        connection.destroy(
          clusterError('CLUSTER_UNKNOWN', `${address} did not answer within ${timeoutMs} ms`),
        ),
      )
      const fail = (reason: FenbuError): void => {
        timeout.cancel()
        reject(reason)
      }
      waiting.add(fail)
      begin((value) => {
        timeout.cancel()
        waiting.delete(fail)
        resolve(value)
      })
    })
  const awaitPing = (): void => {
    heartbeat = world.unrefTimers.after(PING_MS, () => {
      outbound.ping()
      awaitPing()
    })
  }
  const outbound = new OutboundConnection(connection, 'admin', anonymousPeer(credentials, world.random), {
    opened: () => {
      connection.established(0)
      awaitPing()
      opened()
    },
    closed: (reason) => {
      closedBy = reason
      heartbeat?.cancel()
      for (const fail of waiting) fail(reason)
    },
  })
  await inTime<void>((resolve) => {
    opened = resolve
    if (protocol !== peerProtocol) connection.writer.bytes(protocol.preface)
    outbound.begin()
  })
  return {
    request: (payload) =>
      inTime((resolve) => outbound.request(ADMIN_GROUP, payload, (bytes) => bytes && resolve(bytes))),
    close: () => {
      heartbeat?.cancel()
      outbound.close()
    },
  }
}

/** Returns the handler of an accepted session's frames, from the peer protocol's preface on. */
export function acceptAdminSession(
  connection: Connection,
  credentials: PeerCredentials,
  handler: AdminHandler,
): ConnectionHandler {
  const ignore = (): void => undefined
  return new InboundConnection(
    connection,
    anonymousPeer(credentials, nodeRandom),
    {
      admit: () => {
        throw clusterError(
          'CLUSTER_PROTOCOL_VIOLATION',
          'an admin session must begin with a hello of the kind admin',
        )
      },
      request: (_peer, _group, payload, answer) => handler.serve(payload, answer),
      disconnected: () => handler.closed(),
      message: ignore,
      pinged: ignore,
      refused: ignore,
    },
    IDLE_TIMEOUT_MS,
  )
}

function anonymousPeer(credentials: PeerCredentials, random: Random): LocalPeer {
  const identity = { clusterId: '', nodeId: '' as never, incarnation: '' }
  return { identity: () => identity, address: '', bootId: '', credentials, random, written: () => 0 }
}
