import { isFenbuError, shownError } from '../../platform/base/index.ts'
import { ByteWriter } from '../../platform/bytes/index.ts'
import type { Connection, ConnectionHandler } from '../../platform/host/index.ts'
import { log } from '../../platform/telemetry/index.ts'
import { acceptAdminSession } from '../cluster/peers/index.ts'
import { serverError } from '../errors.ts'
import { capture } from './capture.ts'
import { BackupEncoder, type BackupRecord, DATA_BYTES_MAX } from './format.ts'
import { REQUEST, STATUS } from './requests.ts'
import type { BackupSource } from './service.ts'

/** Returns the acceptor of a server's backup connections. */
export function backupSender(source: BackupSource): (connection: Connection) => ConnectionHandler {
  return (connection) => acceptBackupSession(connection, source)
}

/**
 * The server's side of a backup connection. The client pulls the file part by part, so the server reads no further
 * than the client has asked for. Closing the connection releases the snapshots.
 */
function acceptBackupSession(connection: Connection, source: BackupSource): ConnectionHandler {
  const client = connection.remoteAddress
  const encoder = new BackupEncoder()
  /** Reused for every answer, which the connection copies before the next request is served. */
  const writer = new ByteWriter()
  let records: AsyncGenerator<BackupRecord> | undefined
  let createdAt = ''
  let work: Promise<unknown> = Promise.resolve()

  const readPart = async (clientTimeoutMs: number): Promise<void> => {
    if (records === undefined) log('backup.started', { client })
    records ??= capture(source, clientTimeoutMs)
    while (writer.length < DATA_BYTES_MAX && !connection.closed) {
      const { done, value: record } = await records.next()
      if (done) return
      encoder.write(writer, record)
      if (record.type === 'manifest') createdAt = record.manifest.createdAt
      if (record.type !== 'end') continue
      source.lastBackup.sent(createdAt)
      log('backup.finished', { client })
    }
  }
  const writeApVector = (): void => {
    const vector = source.apVector()
    if (vector === undefined) throw serverError('SERVER_BACKUP_FAILED', 'the AP data sets are not open')
    writer.utf8(JSON.stringify(vector))
  }
  const serve = async (payload: Uint8Array): Promise<Uint8Array> => {
    const [request] = payload
    const argument = new TextDecoder().decode(payload.subarray(1))
    writer.reset()
    writer.uint8(STATUS.OK)
    try {
      if (request === REQUEST.READ)
        await readPart(Number(argument) > 0 ? Number(argument) : Number.POSITIVE_INFINITY)
      else if (request === REQUEST.AP_VECTOR) writeApVector()
      else if (request === REQUEST.STORED) await source.lastBackup.stored(argument)
      else if (request === REQUEST.STATUS) writer.utf8(JSON.stringify(source.status()))
      else throw serverError('SERVER_BACKUP_FAILED', `the request ${request} is unknown; upgrade the server`)
    } catch (error) {
      if (request === REQUEST.READ) log('backup.failed', { client, error })
      writer.reset()
      writer.uint8(STATUS.FAILED)
      writer.utf8(isFenbuError(error, 'SERVER_BACKUP_FAILED') ? error.message : shownError(error))
    }
    return writer.view()
  }

  return acceptAdminSession(connection, source.credentials, {
    serve: (payload, answer) => {
      work = work.then(async () => answer(await serve(payload)))
    },
    // The files may be closed already if the server is stopping.
    closed: () => void work.then(() => records?.return(undefined)).catch(() => undefined),
  })
}
