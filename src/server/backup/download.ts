import { randomBytes } from 'node:crypto'
import { existsSync, statSync } from 'node:fs'
import { type FileHandle, open, rename, rm } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import {
  booleanOption,
  checkKnownOptions,
  type FenbuError,
  invalidOption,
  isFenbuError,
  onAbort,
  shownError,
  stringOption,
  TIMER_MS_MAX,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import { nodeUnrefTimers, SELECTIONS_MAX, type Selection, ServerSelector } from '../../platform/host/index.ts'
import { type AdminOptions, type AdminSession, openAdminSession } from '../cluster/peers/index.ts'
import { syncNames } from '../directory/data-folder.ts'
import { serverError } from '../errors.ts'
import { isSystemError, ON_PROGRESS, readBackupFile } from './backup-file.ts'
import { ask, REQUEST } from './requests.ts'
import { backupProtocol } from './service.ts'
import type { BackupOptions, BackupSummary } from './types.ts'

const WHERE = 'createBackup'
const NAMES: readonly (keyof BackupOptions)[] = [
  'servers',
  'credentials',
  'timeoutMs',
  'force',
  'onProgress',
  'signal',
]
/** Requests in flight, so that the round-trip time does not limit the transfer. */
const WINDOW = 4
/** The file is synced at this interval, so that its final fsync does not stall a server on the same disk. */
const SYNC_BYTES = 16 * 2 ** 20

/** The server that supplies the backup. Only its session is sure to reach it: the address may lead to others too. */
interface Source {
  readonly address: string
  readonly session: AdminSession
}

/** Implementation of `createBackup`. */
export async function download(path: string, options: BackupOptions): Promise<BackupSummary> {
  checkKnownOptions(WHERE, options, NAMES)
  const { servers, credentials = {} } = options
  if (!Array.isArray(servers) || servers.length === 0)
    throw invalidOption(WHERE, 'servers', servers, 'a list of host:port')
  const timeoutMs = wholeNumberOption(WHERE, 'timeoutMs', options.timeoutMs, 120_000, 1, TIMER_MS_MAX)
  const file = resolve(stringOption(WHERE, 'file', path ?? '', ''))
  if (existsSync(file) && statSync(file).isDirectory())
    throw serverError('SERVER_BACKUP_FAILED', `${file} is a directory; give the name of a file`)
  if (!booleanOption(WHERE, 'force', options.force, false) && existsSync(file))
    throw serverError(
      'SERVER_BACKUP_FAILED',
      `${file} exists; choose another name, or add --force to replace it`,
    )
  const temporary = `${file}.${randomBytes(4).toString('hex')}.partial`
  let source: Source | undefined
  try {
    const handle = await open(temporary, 'wx', 0o600)
    try {
      source = await receiveFromAny(handle, { credentials, timeoutMs }, options)
      await handle.sync()
    } finally {
      await handle.close()
    }
    const summary = await readBackupFile(temporary, 'verifying', options)
    await rename(temporary, file)
    await syncNames(dirname(file))
    await reportStored(source, summary.createdAt, options.signal)
    return { ...summary, file }
  } catch (cause) {
    await rm(temporary, { force: true }).catch(() => undefined)
    if (!isSystemError(cause)) throw cause
    throw serverError('SERVER_BACKUP_FAILED', `${file} cannot be written: ${shownError(cause)}`, { cause })
  } finally {
    source?.session.close()
  }
}

/** Sets the server's metric of the last good backup. The file is complete, so an abort only ends the wait. */
async function reportStored(
  { address, session }: Source,
  createdAt: string,
  signal: AbortSignal | undefined,
): Promise<void> {
  const removeListener = onAbort(signal, session.close)
  try {
    await ask(session, address, REQUEST.STORED, createdAt)
  } catch (error) {
    // The backup is good. The metric stays old, so its alert reports the failure.
    if (!isFenbuError(error)) throw error
  } finally {
    removeListener()
  }
}

/** Starts again from the beginning with another server if one fails. Returns the one that succeeded, still connected. */
async function receiveFromAny(
  handle: FileHandle,
  admin: AdminOptions,
  options: BackupOptions,
): Promise<Source> {
  const { servers: addresses, signal } = options
  const servers = new ServerSelector(addresses, nodeUnrefTimers)
  const errors = new Map<string, FenbuError>()
  const exhausted = new Set<string>()
  const record = (error: unknown, address: string): void => {
    signal?.throwIfAborted()
    if (!isFenbuError(error)) throw error
    errors.set(address, error)
  }
  const selection: Selection<string, Source> = {
    signal,
    attempt: async (address, attempt) => {
      if (exhausted.has(address)) throw errors.get(address)
      return { address, session: await openAdminSession(address, backupProtocol, { ...admin, attempt }) }
    },
    close: ({ session }) => session.close(),
    failed: (error, address) => {
      record(error, address)
      exhausted.add(address)
    },
  }

  for (let left = addresses.length - 1 + SELECTIONS_MAX; left > 0; left--) {
    const selected = await servers.select(selection).catch((error: unknown) => {
      signal?.throwIfAborted()
      if (!isFenbuError(error)) throw error
    })
    if (selected === undefined) break
    const { address, session } = selected
    try {
      await receive(handle, selected, admin, options)
      return selected
    } catch (error) {
      session.close()
      record(error, address)
      // After a refusal, a new connection to the same address may reach a member that can serve.
      const isRefusal = isFenbuError(error, 'SERVER_BACKUP_FAILED') && (await handle.stat()).size === 0
      if (!isRefusal) exhausted.add(address)
    }
  }

  const failures = [...errors].map(([address, error]) => explained(error, address))
  if (failures.length === 1) throw failures[0]
  const reasons = failures.map(({ message }) => message).join('; ')
  throw serverError('SERVER_BACKUP_FAILED', `no server completed the backup: ${reasons}`, {
    cause: failures[0],
  })
}

/** Adds the address and a remedy to the errors of the transport, which does not know that it carries a backup. */
function explained(cause: FenbuError, address: string): Error {
  const failed = (text: string): Error => serverError('SERVER_BACKUP_FAILED', text, { cause })
  switch (cause.code) {
    case 'CLUSTER_UNAUTHENTICATED':
      return failed(
        `authentication with ${address} failed; give the --admin-secret-file of a standalone server, the secret or certificate of a cluster's members, or their --users file`,
      )
    case 'HOST_FRAME_INVALID':
      return failed(`${address} does not use the backup protocol; give the --port of a fenbu server`)
    case 'HOST_CONNECTION_LOST':
      return failed(cause.message)
    default:
      return cause
  }
}

async function receive(
  handle: FileHandle,
  { address, session }: Source,
  admin: AdminOptions,
  { onProgress, signal }: BackupOptions,
): Promise<void> {
  const forget = signal && onAbort(signal, session.close)
  const request = (argument = ''): Promise<Uint8Array> => {
    const part = ask(session, address, REQUEST.READ, argument)
    // Only the first failure is awaited.
    part.catch(() => undefined)
    return part
  }
  try {
    await handle.truncate(0)
    signal?.throwIfAborted()
    const parts = Array.from({ length: WINDOW }, (_, i) => request(i === 0 ? `${admin.timeoutMs}` : ''))
    for (let [doneBytes, syncedBytes] = [0, 0]; ; parts.push(request())) {
      const part = await parts.shift()!
      signal?.throwIfAborted()
      if (part.length === 0) return
      for (let at = 0; at < part.length; )
        at += (await handle.write(part, at, part.length - at, doneBytes + at)).bytesWritten
      doneBytes += part.length
      if (onProgress) ON_PROGRESS.watch(onProgress({ phase: 'copying', doneBytes, totalBytes: undefined }))
      if (doneBytes - syncedBytes < SYNC_BYTES) continue
      await handle.datasync()
      syncedBytes = doneBytes
    }
  } finally {
    forget?.()
  }
}
