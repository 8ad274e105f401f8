// The status request of the backup protocol. That is the only admin protocol that a standalone server speaks too.

import { ask, REQUEST } from '../backup/requests.ts'
import { backupProtocol, type ServerStatus } from '../backup/service.ts'
import { type AdminOptions, openAdminSession } from '../cluster/peers/index.ts'

export type { ServerStatus }

/** Rejects with `HOST_…`, `CLUSTER_…`, or with `SERVER_BACKUP_FAILED` if the server refuses or is too old. */
export async function askStatus(address: string, options: AdminOptions): Promise<ServerStatus> {
  const session = await openAdminSession(address, { ...backupProtocol, name: 'status' }, options)
  const answer = await ask(session, address, REQUEST.STATUS).finally(session.close)
  return JSON.parse(new TextDecoder().decode(answer))
}
