// Admin requests, used by `fenbu cluster` and by bootstrapping servers. They travel as JSON, so the keys below are wire
// format.
import { type FenbuError, isFenbuError } from '../../../platform/base/index.ts'
import { clusterError } from '../errors.ts'
import { type AdminOptions, type AdminSession, openAdminSession } from './connection/admin-session.ts'
import { peerProtocol } from './connection/peer-frames.ts'
import type { PeerStatus } from './connection/peers.ts'

/** A member's id and address. */
export interface NodeName {
  readonly id: string
  readonly address: string
}

/** One server's status and its view of the cluster. */
export interface NodeReport {
  /** Empty until the server has joined a cluster. */
  readonly clusterId: string
  readonly nodeId: string
  /** Address at which the other members reach the server. */
  readonly address: string
  /** The server's configured seed addresses, sorted. */
  readonly seats: readonly string[]
  /** The initial members of the cluster. Empty if the server has not joined one or was added later. */
  readonly founders: readonly NodeName[]
  /** The consensus protocol. */
  readonly consensus: string
  /** Id of the restore that the server's data begins with, if all members were restored together. */
  readonly restoreId?: string
  readonly groups: readonly GroupReport[]
  readonly peers: readonly PeerStatus[]
  /** Number of peer connections refused since the server started, by error code. */
  readonly refused?: Readonly<Record<string, number>>
  readonly optionalGroups?: OptionalGroupsReport
  /** The additions to the groups' logs that this server can apply. */
  readonly capabilities?: readonly string[]
  /** Age of the pending sync of the server's log. Present only while its disk counts as hung. */
  readonly diskHungMs?: number
}

/** The optional groups of one server, as its report announces them. */
export interface OptionalGroupsReport {
  /** Names of the groups that this server can run. */
  readonly supported: readonly string[]
  readonly created: CreatedGroups
  /** Ids of the members from which this server is creating groups at this moment. */
  readonly creatingFrom?: string
}

/** The initial members of each optional group, by group name. */
export type CreatedGroups = Readonly<Record<string, readonly NodeName[]>>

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
  /** Messages and entries dropped since the server started, by reason. Every election causes some stale messages. */
  readonly ignored: Readonly<Record<string, number>>
}

/** The voters, outgoing voters and learners of a group. During joint consensus a member can appear twice. */
export function membersOf<Member>(
  group: Readonly<Record<'voters' | 'outgoing' | 'learners', readonly Member[]>>,
): readonly Member[] {
  return [...group.voters, ...group.outgoing, ...group.learners]
}

/** A request that any holder of the cluster's credentials may send. */
export type AdminRequest =
  | { readonly ask: 'report' }
  /** Adds the server at this address as a voter, or records that a member has moved there. */
  | { readonly ask: 'add' | 'move'; readonly address: string }
  | { readonly ask: 'remove' | 'transfer'; readonly node: string }

type AdminResponse =
  | { readonly report: NodeReport }
  | { readonly failed: { readonly code: string; readonly message: string; readonly outcome: string } }

/** Sends one admin request over a new connection. Rejects with `HOST_…` or `CLUSTER_…`. */
export async function askServer(
  address: string,
  request: AdminRequest,
  options: AdminOptions = {},
): Promise<NodeReport> {
  const session = await openPeerSession(address, options)
  return await askInSession(session, request).finally(session.close)
}

/** Opens a session for several admin requests, which all reach the same server even behind a load balancer. */
export function openPeerSession(address: string, options: AdminOptions): Promise<AdminSession> {
  return openAdminSession(address, peerProtocol, options)
}

export async function askInSession(session: AdminSession, request: AdminRequest): Promise<NodeReport> {
  const payload = new TextEncoder().encode(JSON.stringify(request))
  return decodeReport(await session.request(payload))
}

/** Decodes an admin request, runs `serve`, and answers with its report or its error. */
export function handleAdminRequest(
  payload: Uint8Array,
  serve: (request: AdminRequest) => Promise<NodeReport>,
  answer: (payload: Uint8Array) => void,
): void {
  const reply = (value: AdminResponse): void => answer(new TextEncoder().encode(JSON.stringify(value)))
  serve(decodeRequest(decodeObject(payload))).then(
    (report) => reply({ report }),
    (error: unknown) => {
      const { code, message, outcome }: FenbuError = isFenbuError(error)
        ? error
        : clusterError('CLUSTER_UNKNOWN', String(error))
      reply({ failed: { code, message, outcome } })
    },
  )
}

function decodeRequest({ ask, address, node }: Readonly<Record<string, unknown>>): AdminRequest {
  if (ask === 'report') return { ask }
  if ((ask === 'add' || ask === 'move') && typeof address === 'string') return { ask, address }
  if ((ask === 'remove' || ask === 'transfer') && typeof node === 'string') return { ask, node }
  throw clusterError('CLUSTER_PROTOCOL_VIOLATION', 'unknown admin request')
}

function decodeReport(payload: Uint8Array): NodeReport {
  const { report, failed } = decodeObject(payload) as Partial<Record<string, never>> &
    Partial<{ report: NodeReport }>
  if (report) return report
  const { code, message, outcome } = (failed ?? {}) as Partial<FenbuError>
  if (code === 'CLUSTER_MEMBERS_FIXED') throw clusterError(code, String(message))
  throw clusterError(outcome === 'unknown' ? 'CLUSTER_UNKNOWN' : 'CLUSTER_REJECTED', `${code}: ${message}`, {
    ...(outcome && { outcome }),
  })
}

function decodeObject(payload: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(new TextDecoder().decode(payload))
    if (typeof value === 'object' && value !== null) return value as Record<string, unknown>
  } catch {
    // Rejected below, like any other value that is not an object.
  }
  throw clusterError('CLUSTER_PROTOCOL_VIOLATION', 'the admin message is not a JSON object')
}
