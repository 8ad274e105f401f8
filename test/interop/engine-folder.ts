import { mkdtemp, statfs } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const MEMORY = '/dev/shm'
/** A container has only 64 MiB there by default. */
const FREE_BYTES_MIN = 2 * 2 ** 30

/**
 * Creates the data directory of an engine, in memory if there is room. Tests kill engines but never the machine, so an engine's
 * fsyncs prove nothing, and on a disk they would delay those of fenbu's own servers.
 */
export async function engineFolder(engine: string): Promise<string> {
  const { bavail, bsize } = await statfs(MEMORY)
  return mkdtemp(join(bavail * bsize >= FREE_BYTES_MIN ? MEMORY : tmpdir(), `fenbu-${engine}-`))
}
