// `groups.json` in a member's data directory: the initial members of each optional group that this server knows of.
import { type Files, isFenbuError } from '../../../../platform/base/index.ts'
import { crc32 } from '../../../../platform/bytes/index.ts'
import { replaceFile } from '../../../storage/shared.ts'
import { clusterError } from '../../errors.ts'
import type { CreatedGroups } from '../admin.ts'

const FILE = 'groups.json'
const FORMAT = 1

/** Reads the optional groups of the data directory at the root of `files`. Rejects with `CLUSTER_GROUPS_CORRUPT`. */
export async function storedGroups(files: Files): Promise<CreatedGroups> {
  const text = await readText(files)
  if (text === undefined) return {}
  const { format, groups = {}, check } = parse(text)
  if (format === FORMAT && check === checksumOf(groups)) return groups
  const problem =
    typeof format === 'number' && format !== FORMAT
      ? `has format ${format}, this version reads ${FORMAT}`
      : 'does not match its checksum'
  throw clusterError(
    'CLUSTER_GROUPS_CORRUPT',
    `${files.fullPath(FILE)} ${problem}; copy the file from another member, or restore it from a backup`,
  )
}

/** Replaces the file atomically and durably. */
export async function storeGroups(files: Files, groups: CreatedGroups): Promise<void> {
  const text = `${JSON.stringify({ format: FORMAT, groups, check: checksumOf(groups) })}\n`
  await replaceFile(files, FILE, text)
}

function checksumOf(groups: CreatedGroups): number {
  return crc32(new TextEncoder().encode(JSON.stringify(groups)))
}

function parse(text: string): { format?: unknown; groups?: CreatedGroups; check?: unknown } {
  try {
    return JSON.parse(text) ?? {}
  } catch {
    // The caller rejects the result because it has no format.
    return {}
  }
}

async function readText(files: Files): Promise<string | undefined> {
  try {
    const file = await files.open(FILE, 'read')
    try {
      return new TextDecoder().decode(await file.read(0, await file.size()))
    } finally {
      await file.close()
    }
  } catch (error) {
    if (isFenbuError(error, 'FILE_NOT_FOUND')) return undefined
    throw error
  }
}
