// Requests of the backup protocol. A request is one byte and its argument. An answer is a status byte, followed by the result or by the
// text of an error.
import type { AdminSession } from '../cluster/peers/index.ts'
import { serverError } from '../errors.ts'

export const REQUEST = {
  /**
   * The next bytes of this connection's backup file; none at its end. The first request takes the snapshots, and may be
   * followed by the client's timeout in ms.
   */
  READ: 1,
  /** The version vector of the server's AP data sets, as JSON. */
  AP_VECTOR: 2,
  /** Followed by the `createdAt` of a backup from this server, whose file is durable and has matching checksums. */
  STORED: 3,
  /** The server's `ServerStatus`, as JSON. */
  STATUS: 4,
} as const

export const STATUS = { OK: 0, FAILED: 1 } as const

/** Returns the result of a request. Rejects with `SERVER_BACKUP_FAILED`, or as the session does. */
export async function ask(
  session: AdminSession,
  address: string,
  request: number,
  argument = '',
): Promise<Uint8Array> {
  const answer = await session.request(Uint8Array.of(request, ...new TextEncoder().encode(argument)))
  if (answer[0] === STATUS.OK) return answer.subarray(1)
  throw serverError('SERVER_BACKUP_FAILED', `${address}: ${new TextDecoder().decode(answer.subarray(1))}`)
}
