import { type FenbuError, isFenbuError, type Random } from '../../base/index.ts'
import { type DialWorld, dial, nodeDialWorld, nodeRandom, parseAddress } from '../../host/index.ts'
import { clusterError } from '../errors.ts'
import { checkCredentials, type PeerCredentials } from './connection/credentials.ts'
import { OutboundConnection } from './connection/outbound-connection.ts'
import { peerProtocol } from './connection/peer-frames.ts'
import { ADMIN_GROUP, type PeerStatus } from './connection/peers.ts'

/** A member as people and programs name it: plain text. */
export interface NodeName {
  readonly id: string
  readonly address: string
}

/** What one server says of itself and of its cluster. */
export interface NodeReport {
  /** Empty while it belongs to none. */
  readonly clusterId: string
  readonly nodeId: string
  /** Where the others reach it. */
  readonly address: string
  /** The servers that it was told to found a cluster with, sorted. */
  readonly seats: readonly string[]
  /** Those that founded its cluster; empty if it does not know, or belongs to none. */
  readonly founders: readonly NodeName[]
  readonly groups: readonly GroupReport[]
  readonly peers: readonly PeerStatus[]
  /** Connections of nodes that it has refused since it started, by the code of the error. */
  readonly refused?: Readonly<Record<string, number>>
}

/** One replicated log, as this server sees it. */
export interface GroupReport {
  readonly name: string
  readonly role: string
  readonly leader: string | undefined
  readonly epoch: number
  readonly lastIndex: number
  readonly commitIndex: number
  readonly appliedIndex: number
  readonly voters: readonly NodeName[]
  readonly outgoing: readonly NodeName[]
  readonly learners: readonly NodeName[]
  /** Messages and entries that were of no use since this server started, by reason; late ones come with every election. */
  readonly ignored: Readonly<Record<string, number>>
}

/** What anybody may ask who knows the secret of the cluster. */
export type AdminRequest =
  | { readonly ask: 'report' }
  /** Takes the server at this address in. */
  | { readonly ask: 'add'; readonly address: string }
  | { readonly ask: 'remove' | 'transfer'; readonly node: string }

type AdminResponse =
  | { readonly report: NodeReport }
  | { readonly failed: { readonly code: string; readonly message: string; readonly outcome: string } }

export interface AdminOptions {
  readonly credentials?: PeerCredentials
  /** Time for connection and answer, ms. Default 5 000; taking a server in may need much more. */
  readonly timeoutMs?: number
  readonly world?: DialWorld & { readonly random: Random }
}

/** Asks one server one question, and leaves. Rejects with `HOST_…`, `CLUSTER_…` or what the server failed with. */
export async function askServer(
  address: string,
  request: AdminRequest,
  options: AdminOptions = {},
): Promise<NodeReport> {
  const { credentials = {}, timeoutMs = 5_000, world = { ...nodeDialWorld, random: nodeRandom } } = options
  const { tls } = checkCredentials(credentials)
  const connection = await dial(
    parseAddress(address),
    peerProtocol,
    { connectTimeoutMs: timeoutMs, ...(tls && { tls }) },
    world,
  )
  const payload = new TextEncoder().encode(JSON.stringify(request))
  const answer = await new Promise<Uint8Array>((resolve, reject) => {
    const local = {
      identity: () => ({ clusterId: '', nodeId: '' as never, incarnation: '' }),
      address: '',
      bootId: '',
      credentials,
      random: world.random,
      written: () => 0,
    }
    const timeout = world.upkeep.after(timeoutMs, () =>
      connection.destroy(clusterError('CLUSTER_UNKNOWN', `${address} did not answer within ${timeoutMs} ms`)),
    )
    const outbound = new OutboundConnection(connection, 'admin', local, {
      opened: () => {
        connection.established(0)
        outbound.request(ADMIN_GROUP, payload, (bytes) => {
          if (bytes === undefined) return
          resolve(bytes)
          outbound.close()
        })
      },
      closed: (reason) => {
        timeout.cancel()
        reject(reason)
      },
    })
    outbound.begin()
  })
  return decodeReport(answer)
}

/** Answers at the desk: `serve` may take its time, and rejects with what the asker is told. */
export function handleAdminRequest(
  payload: Uint8Array,
  serve: (request: AdminRequest) => Promise<NodeReport>,
  answer: (payload: Uint8Array) => void,
): void {
  const reply = (value: AdminResponse): void => answer(new TextEncoder().encode(JSON.stringify(value)))
  serve(decodeRequest(payload)).then(
    (report) => reply({ report }),
    (error: unknown) => {
      const { code, message, outcome }: FenbuError = isFenbuError(error)
        ? error
        : clusterError('CLUSTER_UNKNOWN', String(error))
      reply({ failed: { code, message, outcome } })
    },
  )
}

function decodeRequest(payload: Uint8Array): AdminRequest {
  const { ask, address, node } = decodeObject(payload)
  if (ask === 'report') return { ask }
  if (ask === 'add' && typeof address === 'string') return { ask, address }
  if ((ask === 'remove' || ask === 'transfer') && typeof node === 'string') return { ask, node }
  throw clusterError('CLUSTER_PROTOCOL_VIOLATION', 'a question that this version does not know')
}

function decodeReport(payload: Uint8Array): NodeReport {
  const { report, failed } = decodeObject(payload) as Partial<Record<string, never>> &
    Partial<{ report: NodeReport }>
  if (report) return report
  const { code, message, outcome } = (failed ?? {}) as Partial<FenbuError>
  throw clusterError(outcome === 'unknown' ? 'CLUSTER_UNKNOWN' : 'CLUSTER_REJECTED', `${code}: ${message}`, {
    ...(outcome && { outcome }),
  })
}

function decodeObject(payload: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(new TextDecoder().decode(payload))
    if (typeof value === 'object' && value !== null) return value as Record<string, unknown>
  } catch {
    // Refused below, as everything else that is no object.
  }
  throw clusterError('CLUSTER_PROTOCOL_VIOLATION', 'what came is no JSON object')
}
