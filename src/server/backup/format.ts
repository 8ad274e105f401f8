// A backup file, big-endian: the magic "FENBUBAK", a u16 version, and records. A record is
//
//   u8 type, u32 length, payload, u32 CRC-32 of these three, seeded with the previous CRC (at first that of the header)
//
// so a record that is missing, repeated or out of order is detected. The records are:
//
//   manifest  JSON; the first record
//   file      path in a data directory: the snapshot of a group, or a page file of the broker
//   data      u64 offset, bytes of that file. Ranges that no snapshot refers to are left out
//   end       empty; the last record
import { crc32 } from 'node:zlib'
import { ByteReader, type ByteWriter } from '../../platform/bytes/index.ts'
import { serverError } from '../errors.ts'
import type { ConsensusName } from '../member/cluster-options.ts'

/** The groups that a server can have. Each name is also a stream of the log and a directory. */
export const GROUPS = ['coordination', 'kv', 'mq', 'data', 'data-ap'] as const
export type GroupName = (typeof GROUPS)[number]

/** The description of a backup. */
export interface Manifest {
  /** Start of the backup by the server's clock, in ISO 8601. Everything acknowledged before is included. */
  readonly createdAt: string
  /** Version of fenbu on the server. */
  readonly serverVersion: string
  readonly clusterId: string
  /** Absent for a standalone server. */
  readonly consensus?: ConsensusName
  /** The groups that the server ran, including empty ones. */
  readonly groups: readonly GroupName[]
  /** Total size of the stored data. */
  readonly dataBytes: number
  /** Exceptions to the guarantee of `createdAt`. */
  readonly warnings: readonly string[]
}

export type BackupRecord =
  | { readonly type: 'manifest'; readonly manifest: Manifest }
  | { readonly type: 'file'; readonly path: string }
  | { readonly type: 'data'; readonly at: number; readonly bytes: Uint8Array }
  | { readonly type: 'end' }

/** Fills `target` from this position of a file, and returns the number of bytes read. */
export type ReadAt = (target: Uint8Array, position: number) => Promise<number>

/** Most bytes in one data record. */
export const DATA_BYTES_MAX: number = 256 * 1024

const MAGIC = new TextEncoder().encode('FENBUBAK')
const VERSION = 1
const HEADER = Uint8Array.of(...MAGIC, 0, VERSION)
const TYPES = { manifest: 1, file: 2, data: 3, end: 4 } as const
const PREFIX_BYTES = 5
const CRC_BYTES = 4
const OFFSET_BYTES = 8
const PAYLOAD_BYTES_MAX = OFFSET_BYTES + DATA_BYTES_MAX
const PATH = /^(?:([a-z-]+)\/snapshots\/\d{16}\.snapshot|(mq)\/pages\/\d{16}\.pages)$/

/** Encodes the records of one backup, in order. */
export class BackupEncoder {
  #crc = crc32(HEADER)

  write(writer: ByteWriter, record: BackupRecord): void {
    if (record.type === 'manifest') writer.bytes(HEADER)
    const start = writer.length
    const bytes = record.type === 'data' ? record.bytes : new TextEncoder().encode(textOf(record))
    writer.uint8(TYPES[record.type])
    writer.uint32(bytes.length + (record.type === 'data' ? OFFSET_BYTES : 0))
    if (record.type === 'data') writer.counter(record.at)
    writer.bytes(bytes)
    this.#crc = crc32(writer.view().subarray(start), this.#crc)
    writer.uint32(this.#crc)
  }
}

/**
 * Reads and verifies a backup. The bytes of a record are valid until the next one. The backup is whole only once the
 * end record is returned. Throws `SERVER_BACKUP_INVALID`; `name` is for its message.
 */
export async function* decodeBackup(readAt: ReadAt, name: string): AsyncGenerator<BackupRecord> {
  const invalid = (problem: string): Error => serverError('SERVER_BACKUP_INVALID', `${name} ${problem}`)
  // Shared memory reaches the disk thread without a copy.
  const memory = new Uint8Array(new SharedArrayBuffer(PREFIX_BYTES + PAYLOAD_BYTES_MAX + CRC_BYTES))
  const view = new DataView(memory.buffer)
  let position = 0
  const fill = async (from: number, to: number): Promise<void> => {
    const read = await readAt(memory.subarray(from, to), position + from)
    if (read < to - from)
      throw invalid(`is incomplete: it ends at byte ${position + from + read}; use another copy`)
  }
  const headerBytes = await readAt(memory.subarray(0, HEADER.length), 0)
  if (headerBytes < HEADER.length || MAGIC.some((byte, at) => memory[at] !== byte))
    throw invalid('is not a file that fenbu backup wrote')
  const version = view.getUint16(MAGIC.length)
  if (version !== VERSION)
    throw invalid(
      `has format ${version}, and this version reads ${VERSION}; use the version of fenbu that wrote it`,
    )
  position = HEADER.length
  const parser = new RecordParser()
  for (let crc = crc32(HEADER); ; ) {
    const damaged = (): Error => invalid(`is damaged in the record at byte ${position}; use another copy`)
    await fill(0, PREFIX_BYTES)
    const end = PREFIX_BYTES + view.getUint32(1)
    if (end + CRC_BYTES > memory.length) throw damaged()
    await fill(PREFIX_BYTES, end + CRC_BYTES)
    crc = crc32(memory.subarray(0, end), crc)
    const record = crc === view.getUint32(end) && parser.parse(memory[0]!, memory.subarray(PREFIX_BYTES, end))
    if (!record) throw damaged()
    position += end + CRC_BYTES
    if (record.type === 'end' && (await readAt(memory.subarray(0, 1), position)) > 0)
      throw invalid(`has more data after its end at byte ${position}; use another copy`)
    yield record
    if (record.type === 'end') return
  }
}

/** Decodes payloads, and checks that the records form a backup. */
class RecordParser {
  #manifest: Manifest | undefined
  readonly #paths = new Set<string>()
  #dataBytes = 0

  /** Returns undefined for a record that is malformed or out of place. */
  parse(type: number, payload: Uint8Array): BackupRecord | undefined {
    const manifest = this.#manifest
    if (manifest === undefined) {
      this.#manifest = type === TYPES.manifest ? parseManifest(payload) : undefined
      return this.#manifest && { type: 'manifest', manifest: this.#manifest }
    }
    if (type === TYPES.file) return this.#file(Buffer.from(payload).toString(), manifest)
    if (type === TYPES.data) return this.#data(payload)
    const isEnd = type === TYPES.end && payload.length === 0 && this.#dataBytes === manifest.dataBytes
    return isEnd ? { type: 'end' } : undefined
  }

  #file(path: string, { groups }: Manifest): BackupRecord | undefined {
    const match = PATH.exec(path)
    if (!match || !groups.includes((match[1] ?? match[2]) as GroupName) || this.#paths.has(path))
      return undefined
    this.#paths.add(path)
    return { type: 'file', path }
  }

  #data(payload: Uint8Array): BackupRecord | undefined {
    // An offset below 2^48 is a safe integer.
    if (this.#paths.size === 0 || payload.length < OFFSET_BYTES || payload[0] || payload[1]) return undefined
    this.#dataBytes += payload.length - OFFSET_BYTES
    return { type: 'data', at: new ByteReader(payload).counter(), bytes: payload.subarray(OFFSET_BYTES) }
  }
}

function textOf(record: BackupRecord): string {
  if (record.type === 'manifest') return JSON.stringify(record.manifest)
  return record.type === 'file' ? record.path : ''
}

function parseManifest(payload: Uint8Array): Manifest | undefined {
  let manifest: Manifest
  try {
    manifest = JSON.parse(Buffer.from(payload).toString()) ?? {}
  } catch {
    return undefined
  }
  const { createdAt, serverVersion, clusterId, consensus, groups, dataBytes, warnings } = manifest
  const isValid =
    Array.isArray(warnings) &&
    [createdAt, serverVersion, clusterId, ...warnings].every((text) => typeof text === 'string') &&
    [undefined, 'raft', 'zab', 'paxos'].includes(consensus) &&
    Array.isArray(groups) &&
    groups.every((group) => GROUPS.includes(group)) &&
    Number.isSafeInteger(dataBytes)
  return isValid ? manifest : undefined
}
