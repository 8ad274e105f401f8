import { randomBytes } from 'node:crypto'
import { type Files, isFenbuError } from '../base/index.ts'
import { crc32 } from '../bytes/index.ts'
import { serverError } from './errors.ts'

/** Whose data a folder holds. Made once with the folder, and never guessed: without it there is no acting on the data. */
export interface ServerIdentity {
  /** The cluster, 32 hexadecimal digits. A restored backup becomes another one. */
  readonly clusterId: string
  /** This server within the cluster, 16 hexadecimal digits. */
  readonly nodeId: string
  /** This life of the server: a folder that was lost and made anew has another, 16 hexadecimal digits. */
  readonly incarnation: string
  /** Those that the cluster began with, none if this server was taken in later. Undefined: it stands alone. */
  readonly founders?: readonly InitialMember[]
}

export interface InitialMember {
  readonly id: string
  readonly address: string
}

const FILE = 'identity.json'
const TEMPORARY = 'identity.json.new'
const FORMAT = 1
const FOREIGN_FILES_SHOWN = 3
/** What a folder may hold before it has an identity: claims, and an identity that is not in force yet. */
const HARMLESS = /^(lock\..*|identity\.json\.new)$/
const FILE_BYTES_MAX = 64 * 1024

/** The identity of a folder, found or about to be given. */
export interface FolderIdentity {
  readonly identity: ServerIdentity
  /** The folder held nothing. Nothing may be acknowledged before `confirm`. */
  readonly isNew: boolean
  /**
   * Puts a new identity in force, durably; nothing for one that was found. Called when all is there that a server of
   * this identity is never without: from then on a folder that lacks it has lost its data, and is not an empty one.
   * `membership`: the cluster that it found meanwhile.
   */
  confirm(membership?: Pick<ServerIdentity, 'clusterId' | 'founders'>): Promise<void>
}

/**
 * The identity of the folder at `files`' root; an empty folder gets a new one.
 * `isMember`: others may have heard of one that is not in force yet, so it is taken up again.
 * Fails with `SERVER_DATA_FOREIGN`, `SERVER_IDENTITY_CORRUPT` and `FILE_…`.
 */
export async function openIdentity(
  files: Files,
  shownFolder: string,
  isMember = false,
): Promise<FolderIdentity> {
  await refuseForeign(files, shownFolder)
  const text = await readText(files, FILE)
  if (text !== undefined)
    return {
      identity: decodeIdentity(text, `${shownFolder}/${FILE}`),
      isNew: false,
      confirm: async () => undefined,
    }
  const identity = (isMember ? await readPending(files) : undefined) ?? newIdentity()
  await writePending(files, encodeIdentity(identity))
  const confirm = async (membership?: Partial<ServerIdentity>): Promise<void> => {
    if (membership) await writePending(files, encodeIdentity({ ...identity, ...membership }))
    await commitPending(files)
  }
  return { identity, isNew: true, confirm }
}

/** Fails with `SERVER_DATA_FOREIGN` if the folder is neither empty nor a server's; writes nothing. */
export async function refuseForeign(files: Files, shownFolder: string): Promise<void> {
  const names = await files.list('.')
  if (names.includes(FILE)) return
  // A first start that was cut short, and acknowledged nothing, may have begun to make the rest.
  if (names.includes(TEMPORARY)) return
  const foreign = names.filter((name) => !HARMLESS.test(name))
  if (foreign.length === 0) return
  const shown = foreign.slice(0, FOREIGN_FILES_SHOWN).join(', ')
  throw serverError(
    'SERVER_DATA_FOREIGN',
    `${shownFolder} has no ${FILE}, but it has ${shown}; use an empty folder or a complete backup`,
  )
}

export function encodeIdentity(identity: ServerIdentity): string {
  const { clusterId, nodeId, incarnation, founders } = identity
  const check = checkOf(identity)
  return `${JSON.stringify({ format: FORMAT, clusterId, nodeId, incarnation, founders, check })}\n`
}

/** `file` is shown in errors. */
export function decodeIdentity(text: string, file: string): ServerIdentity {
  const { format, clusterId, nodeId, incarnation, founders, check } = parseObject(text)
  const corrupt = (what: string): Error =>
    serverError('SERVER_IDENTITY_CORRUPT', `${file} ${what}; restore it from a backup of this folder`)
  if (format !== FORMAT)
    throw corrupt(`has format ${String(format).slice(0, 40)}, this version reads ${FORMAT}`)
  if (!isHex(clusterId, 32) || !isHex(nodeId, 16) || !isHex(incarnation, 16)) throw corrupt('lacks an id')
  const ids = { clusterId, nodeId, incarnation }
  // Of this shape if the checksum is right.
  const identity = founders === undefined ? ids : { ...ids, founders: founders as readonly InitialMember[] }
  if (check !== checkOf(identity)) throw corrupt('does not match its checksum')
  return identity
}

/** Puts another identity in force, in one step. */
export async function replaceIdentity(files: Files, identity: ServerIdentity): Promise<void> {
  await writePending(files, encodeIdentity(identity))
  await commitPending(files)
}

export function newIdentity(): ServerIdentity {
  const id = (bytes: number): string => randomBytes(bytes).toString('hex')
  return { clusterId: id(16), nodeId: id(8), incarnation: id(8) }
}

function checkOf({ clusterId, nodeId, incarnation, founders }: ServerIdentity): string {
  const members = founders === undefined ? '' : JSON.stringify(founders)
  return crc32(new TextEncoder().encode(clusterId + nodeId + incarnation + members))
    .toString(16)
    .padStart(8, '0')
}

/** Undefined if there is none, or a torn one: nobody has heard of it then. */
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

/** Durable, and not in force. */
async function writePending(files: Files, text: string): Promise<void> {
  if ((await files.list('.')).includes(TEMPORARY)) await files.remove(TEMPORARY)
  const file = await files.open(TEMPORARY, 'create')
  try {
    await file.writeDurably(0, new TextEncoder().encode(text))
  } finally {
    await file.close()
  }
  await files.syncFolder('.')
}

async function commitPending(files: Files): Promise<void> {
  await files.rename(TEMPORARY, FILE)
  await files.syncFolder('.')
}

function parseObject(text: string): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(text)
    return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {}
  } catch {
    // An unreadable file has no format: the caller refuses it.
    return {}
  }
}

function isHex(value: unknown, length: number): value is string {
  return typeof value === 'string' && value.length === length && /^[0-9a-f]+$/.test(value)
}
