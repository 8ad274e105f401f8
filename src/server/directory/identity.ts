// The identity file of a data folder. It keeps a server from running on the wrong data, or on data that was partly
// lost.
import { randomBytes } from 'node:crypto'
import { type Files, isFenbuError } from '../../platform/base/index.ts'
import { crc32 } from '../../platform/bytes/index.ts'
import { serverError } from '../errors.ts'
import { commitPending, pendingNameOf, replaceFile, writePending } from '../storage/shared.ts'

/** The identity of a server, generated when its data folder is created and stored in `identity.json`. */
export interface ServerIdentity {
  /** Cluster id, 32 hexadecimal digits. A restored backup gets a new one. */
  readonly clusterId: string
  /** Id of this server within the cluster, 16 hexadecimal digits. */
  readonly nodeId: string
  /** Random id of this data folder, 16 hexadecimal digits. A recreated folder has a different one. */
  readonly incarnation: string
  /** The initial members of the cluster. Empty if this server was added later, undefined for a standalone server. */
  readonly founders?: readonly InitialMember[]
  /** The consensus protocol of the cluster. Undefined for Raft, and for a standalone server. */
  readonly consensus?: 'zab' | 'paxos'
  /**
   * Random id of the restore that a ZAB or Paxos cluster began with. Until the first start there are no `founders`, and
   * each copy of the restored folder becomes a member with an identity of its own.
   */
  readonly restoreId?: string
}

export interface InitialMember {
  readonly id: string
  readonly address: string
}

const FILE = 'identity.json'
const TEMPORARY = pendingNameOf(FILE)
/** Format 2 has `consensus` and `restoreId`, for ZAB and Multi-Paxos. All other identities have format 1. */
const FORMAT = { RAFT: 1, WITH_CONSENSUS: 2 } as const
const FOREIGN_FILES_SHOWN = 3
const FILE_BYTES_MAX = 64 * 1024

/** The identity of a data folder, read from it or newly generated. */
export interface FolderIdentity {
  readonly identity: ServerIdentity
  /** True if the folder had no identity of its own. Nothing may be acknowledged before `confirm`. */
  readonly isNew: boolean
  /**
   * Commits a new identity durably; does nothing for an existing one. Call it once the log exists: from then on, a
   * folder without a log has lost data and is not mistaken for an empty one. `membership` is the cluster that the
   * server has joined.
   */
  confirm(membership?: Pick<ServerIdentity, 'clusterId' | 'founders' | 'consensus'>): Promise<void>
}

/**
 * Reads the identity of the folder at the root of `files`, or generates one for an empty folder. With `isMember`, an
 * uncommitted identity is reused, because peers may already know it. Fails with `SERVER_DATA_FOREIGN`,
 * `SERVER_IDENTITY_CORRUPT` or `FILE_…`.
 */
export async function openIdentity(
  files: Files,
  shownFolder: string,
  isMember = false,
): Promise<FolderIdentity> {
  await refuseForeign(files, shownFolder)
  const text = await readText(files, FILE)
  const stored = text === undefined ? undefined : decodeIdentity(text, `${shownFolder}/${FILE}`)
  const isRestoredCopy = isMember && stored?.restoreId !== undefined && stored.founders === undefined
  if (stored && !isRestoredCopy) return { identity: stored, isNew: false, confirm: async () => undefined }
  const { clusterId, nodeId, incarnation } =
    (isMember ? await readPending(files) : undefined) ?? newIdentity()
  const identity = { ...stored, clusterId, nodeId, incarnation }
  await writePending(files, FILE, encodeIdentity(identity))
  const confirm = async (membership?: Partial<ServerIdentity>): Promise<void> => {
    if (membership) await writePending(files, FILE, encodeIdentity({ ...identity, ...membership }))
    await commitPending(files, FILE)
  }
  return { identity, isNew: true, confirm }
}

/** True for an entry that an empty data directory may have: a lock file, or the `lost+found` of a mounted volume. */
export function isIgnoredEntry(name: string): boolean {
  return name.startsWith('lock.') || name === 'lost+found'
}

/** Fails with `SERVER_DATA_FOREIGN` if the folder is neither empty nor a server's; writes nothing. */
export async function refuseForeign(files: Files, shownFolder: string): Promise<void> {
  const names = await files.list('.')
  if (names.includes(FILE)) return
  // An interrupted first start may have created other files. It acknowledged nothing.
  if (names.includes(TEMPORARY)) return
  const foreign = names.filter((name) => !isIgnoredEntry(name))
  if (foreign.length === 0) return
  const shown = foreign.slice(0, FOREIGN_FILES_SHOWN).join(', ')
  throw serverError(
    'SERVER_DATA_FOREIGN',
    `${shownFolder} has no ${FILE}, but it has ${shown}; use an empty folder or a complete backup`,
  )
}

export function encodeIdentity(identity: ServerIdentity): string {
  const { clusterId, nodeId, incarnation, founders, consensus, restoreId } = identity
  const format = consensus === undefined ? FORMAT.RAFT : FORMAT.WITH_CONSENSUS
  const check = checkOf(identity)
  return `${JSON.stringify({ format, clusterId, nodeId, incarnation, founders, consensus, restoreId, check })}\n`
}

/** `file` is shown in errors. */
export function decodeIdentity(text: string, file: string): ServerIdentity {
  const { format, clusterId, nodeId, incarnation, founders, consensus, restoreId, check } = parseObject(text)
  const corrupt = (what: string): Error =>
    serverError('SERVER_IDENTITY_CORRUPT', `${file} ${what}; restore it from a backup of this folder`)
  if (format !== FORMAT.RAFT && format !== FORMAT.WITH_CONSENSUS)
    throw corrupt(`has format ${String(format).slice(0, 40)}, this version reads 1 and 2`)
  if (format === FORMAT.RAFT ? consensus !== undefined : consensus !== 'zab' && consensus !== 'paxos')
    throw corrupt(`has format ${format} with the consensus protocol ${String(consensus).slice(0, 40)}`)
  if (!isHex(clusterId, 32) || !isHex(nodeId, 16) || !isHex(incarnation, 16))
    throw corrupt('is missing an id')
  // The checksum below vouches for the shape of the optional fields.
  const optional = Object.entries({ founders, consensus, restoreId }).filter(
    ([, value]) => value !== undefined,
  )
  const identity: ServerIdentity = { clusterId, nodeId, incarnation, ...Object.fromEntries(optional) }
  if (check !== checkOf(identity)) throw corrupt('does not match its checksum')
  return identity
}

/** Replaces the identity atomically. */
export async function replaceIdentity(files: Files, identity: ServerIdentity): Promise<void> {
  await replaceFile(files, FILE, encodeIdentity(identity))
}

export function newIdentity(): ServerIdentity {
  const id = (bytes: number): string => randomBytes(bytes).toString('hex')
  return { clusterId: id(16), nodeId: id(8), incarnation: id(8) }
}

function checkOf({ clusterId, nodeId, incarnation, founders, consensus, restoreId }: ServerIdentity): string {
  const members = founders === undefined ? '' : JSON.stringify(founders)
  return crc32(
    new TextEncoder().encode([clusterId, nodeId, incarnation, members, consensus, restoreId].join('')),
  )
    .toString(16)
    .padStart(8, '0')
}

/** Returns undefined if the file is missing or torn. No peer can know the identity then. */
async function readPending(files: Files): Promise<ServerIdentity | undefined> {
  const text = await readText(files, TEMPORARY)
  try {
    return text === undefined ? undefined : decodeIdentity(text, TEMPORARY)
  } catch (error) {
    if (isFenbuError(error, 'SERVER_IDENTITY_CORRUPT')) return undefined
    throw error
  }
}

async function readText(files: Files, name: string): Promise<string | undefined> {
  try {
    const file = await files.open(name, 'read')
    try {
      return new TextDecoder().decode(await file.read(0, FILE_BYTES_MAX))
    } finally {
      await file.close()
    }
  } catch (error) {
    if (isFenbuError(error, 'FILE_NOT_FOUND')) return undefined
    throw error
  }
}

function parseObject(text: string): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(text)
    return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {}
  } catch {
    // The caller rejects the result because it has no format.
    return {}
  }
}

function isHex(value: unknown, length: number): value is string {
  return typeof value === 'string' && value.length === length && /^[0-9a-f]+$/.test(value)
}
