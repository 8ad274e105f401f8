import { type Address, formatAddress } from '../platform/host/index.ts'
import { coordinationError } from '../protocols/zookeeper/index.ts'
import type { Call } from './call.ts'

/** The connection-related errors of a call, each with the outcome that is known at that point. */
export const callErrors = {
  closed: (what: string): Error => coordinationError('COORDINATION_CLOSED', `${what}: the client is closed`),

  sessionLost: ({ what }: Call, cause: unknown): Error =>
    coordinationError(
      'COORDINATION_SESSION_EXPIRED',
      `${what}: the session was lost while the request waited for a connection`,
      { outcome: 'not-executed', cause },
    ),

  connectionLost: ({ what, readOnly }: Call, cause: unknown): Error =>
    coordinationError('COORDINATION_CONNECTION_LOSS', `${what}: the connection ended before the reply`, {
      outcome: readOnly ? 'not-executed' : 'unknown',
      cause,
    }),

  noReply: ({ what, timeoutMs, readOnly }: Call): Error =>
    coordinationError('COORDINATION_REQUEST_TIMEOUT', `${what}: no reply within ${timeoutMs} ms`, {
      outcome: readOnly ? 'not-executed' : 'unknown',
    }),

  unreachable: (what: string, timeoutMs: number, hosts: readonly Address[], cause: unknown): Error =>
    coordinationError(
      'COORDINATION_REQUEST_TIMEOUT',
      `${what}: no session with ${hosts.map(formatAddress).join(', ')} within ${timeoutMs} ms`,
      { outcome: 'not-executed', cause },
    ),
} as const
